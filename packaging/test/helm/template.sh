# shellcheck shell=bash disable=SC2154
# The chart without lookup, and without Helm to run its hooks.

apply() {
  kubectl delete job --selector app.kubernetes.io/instance=sluice >/dev/null
  helm template sluice "$chart" --namespace template --values values.yaml "$@" | kubectl apply -f - >/dev/null
}
completes() { kubectl wait --for condition=Complete --timeout 10m "job/sluice-$1"; }
cluster_id() { node "$1" cluster info -o json | jq -er .id; }

step "helm template | kubectl apply installs one node, and a Job generates its Secret"
volumes sluice-{0..2}
echo 'secrets: {create: hook}' >>values.yaml
apply --set replicas=1
completes apply
log_in
"$sluice" topic create orders --partitions 3
seq 100 | "$sluice" topic produce orders
id=$(cluster_id 0)

step "a rendering with new passwords is refused, with the remedy"
refused immutable apply --set replicas=1,secrets.create=true
eventually says 'set secrets.create: hook' kubectl logs job/sluice-drain --container preflight

step "without bootstrapNodes the hook that Argo CD runs first fails; applied anyway, the new pods join"
refused immutable apply --set replicas=3
eventually says 'set bootstrapNodes: 1' kubectl logs job/sluice-drain --container preflight
completes apply
for ordinal in 0 1 2; do says "^$id\$" cluster_id $ordinal; done

step "with it, applying again changes nothing"
echo 'bootstrapNodes: 1' >>values.yaml
before=$(uids sluice-{0..2})
apply --set replicas=3
for job in secrets drain apply; do completes $job; done
[ "$(uids sluice-{0..2})" = "$before" ] || fail "the same values restarted a pod"
is '[.nodes[] | .state == "alive" and .replicas > 0] | length == 3 and all'

step "back to one node, but only after the drain"
refused 'not drained' apply --set replicas=1
completes drain
apply --set replicas=1
completes apply
is '[.nodes[].state] == ["alive", "gone", "gone"]'
keeps orders 100

step "and to three again, over the old volumes"
kubectl wait --for delete pod/sluice-1 pod/sluice-2 --timeout 2m
apply --set replicas=3
completes apply
for ordinal in 0 1 2; do says "^$id\$" cluster_id $ordinal; done
keeps orders 100
