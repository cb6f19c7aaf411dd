# shellcheck shell=bash disable=SC2154
# No update takes a second pod while one is down.

# take_down POD: it cannot start until bring_back.
take_down() {
  mv "$1" "$1.away"
  kubectl delete pod "$1"
}
bring_back() {
  mv "$1.away" "$1"
  kubectl delete pod "$1" # the kubelet would retry the mount only after minutes
}
has_status() { kubectl get statefulset sluice -o json | jq -e ".status.observedGeneration == .metadata.generation and (.status | $1)" >/dev/null; }
# spares UIDS POD...: for some time yet these are the same pods, and take writes.
spares() {
  sleep 15
  [ "$(uids "${@:2}")" = "$1" ] || fail "one of ${*:2} was taken while another pod was down"
  echo 1 | "$sluice" topic produce orders
}

step "a release of the first chart is upgraded while its first pod is down"
volumes sluice-{0..2}
git -C "$root" archive b175a93c99b3d09f75bffc7b6ccf28d106fd2de4 packaging/helm/sluice | tar -x
helm install sluice ./packaging/helm/sluice --values values.yaml --timeout 10m >/dev/null
log_in
"$sluice" topic create orders --partitions 3
seq 1000 | "$sluice" topic produce orders
take_down sluice-0
others=$(uids sluice-1 sluice-2)
helm upgrade sluice "$chart" --reuse-values --timeout 15m >/dev/null &
upgrading=$!
eventually says 'replacing sluice-0' kubectl logs deployment/sluice-rollout
spares "$others" sluice-1 sluice-2
bring_back sluice-0
wait $upgrading
has_status '.updatedReplicas == 3 and .readyReplicas == 3'

step "a pod goes down during kubectl rollout restart"
upgrade --no-hooks --set minReadySeconds=20
middle=$(uids sluice-1)
kubectl rollout restart statefulset sluice
eventually has_status '.updatedReplicas == 1 and .readyReplicas == 3'
take_down sluice-0
eventually has_status '.availableReplicas == 2'
spares "$middle" sluice-1
upgrade --no-hooks
bring_back sluice-0
run_documented 'Restart the nodes'
has_status '.updatedReplicas == 3 and .readyReplicas == 3'

step "a broken update stops at its first pod, and the next repairs it"
others=$(uids sluice-0 sluice-1)
refused 'deadline|timed out' upgrade --no-hooks --wait --timeout 30s --set settings.log-level=wrong
eventually says 'log-level' kubectl logs sluice-2
spares "$others" sluice-0 sluice-1
upgrade --no-hooks --wait
has_status '.updatedReplicas == 3 and .readyReplicas == 3'

step "it also repairs a cluster whose pods are all broken"
upgrade --no-hooks --set settings.log-level=wrong
eventually has_status '.updatedReplicas < 3'
kubectl delete pod --selector app.kubernetes.io/component=node
eventually says 'log-level' kubectl logs sluice-0
upgrade
keeps orders 1000

step "a rollback to the first chart"
helm rollback sluice 1 --timeout 10m
keeps orders 1000
