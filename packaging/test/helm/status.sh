# shellcheck shell=bash disable=SC2154
# With updateStrategy: RollingUpdate, kubectl rollout status waits for the StatefulSet.

# rolls COMMAND...: after it, kubectl rollout status returns only when all pods are new and ready.
rolls() {
  local before
  before=$(uids sluice-{0..2})
  "$@"
  kubectl rollout status statefulset/sluice --timeout 10m >/dev/null
  kubectl get pod sluice-{0..2} -o json | jq -e --arg before "$before" \
    'all(.items[]; (.metadata.uid | inside($before) | not) and any(.status.conditions[]; .type == "Ready" and .status == "True"))' >/dev/null
}

volumes sluice-{0..2}
for release in $(<"$root/.ci/released"); do
  git -C "$root" cat-file -e "$release:packaging/helm/sluice" 2>/dev/null || continue
  step "the chart of ${release:0:8} is upgraded"
  helm list --short | xargs -r helm uninstall --wait >/dev/null
  kubectl wait --for delete pod/sluice-{0..2} --timeout 2m
  git -C "$root" archive --prefix "$release/" "$release:packaging/helm/sluice" | tar -x
  helm install sluice "./$release" --values values.yaml --timeout 10m >/dev/null
  rolls helm upgrade sluice "$chart" --reuse-values --no-hooks --set updateStrategy=RollingUpdate,podAnnotations.from="r$release" >/dev/null
done
log_in
"$sluice" topic create orders --partitions 3
seq 100 | "$sluice" topic produce orders

step "kubectl rollout restart, after an upgrade with hooks"
upgrade --wait --set updateStrategy=RollingUpdate
rolls kubectl rollout restart statefulset/sluice

step "the scale guard still holds"
refused 'not drained' kubectl patch statefulset sluice -p '{"spec": {"replicas": 2}}'

# If this fails, Kubernetes has changed, and the chart may be able to give both.
step "a partition would hold the update, but kubectl rollout status would call it complete"
before=$(uids sluice-{0..2})
kubectl patch statefulset sluice -p '{"spec": {"updateStrategy": {"rollingUpdate": {"partition": 3}}}}'
kubectl rollout restart statefulset/sluice
says 'complete: 0 new pods' kubectl rollout status statefulset/sluice --timeout 1m
[ "$(uids sluice-{0..2})" = "$before" ] || fail "the partition has not held the update"

step "back to OnDelete"
upgrade --wait
keeps orders 100
