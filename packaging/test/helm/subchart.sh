# shellcheck shell=bash disable=SC2154
# The chart under an alias: no upgrade leaves the volumes behind.

# upgrade_as ALIAS FLAG...
upgrade_as() {
  printf '%s\n' 'apiVersion: v2' 'name: shop' 'version: 1.0.0' "dependencies: [{name: sluice, version: '*', alias: $1}]" >shop/Chart.yaml
  { echo "$1:" && sed 's/^/  /' values.yaml; } >shop/values.yaml
  helm upgrade --install sluice ./shop --reset-values --timeout 10m "${@:2}" >/dev/null
}

step "a release of the first chart is upgraded under another alias, and grows"
volumes sluice-{0,1}
echo 'replicas: 1' >>values.yaml
mkdir -p shop/charts
git -C "$root" archive b175a93c99b3d09f75bffc7b6ccf28d106fd2de4:packaging/helm sluice | tar -xC shop/charts
upgrade_as bus
log_in
"$sluice" topic create orders --partitions 2
seq 100 | "$sluice" topic produce orders
cp -r "$chart" shop/charts/
upgrade_as events --wait --set events.replicas=2,events.metrics.strimzi=true
keeps orders 100
says '^kafka_server_replicamanager_leadercount' curl -fsS --cacert ca.crt --user "prometheus:$(secret prometheus.password)" "https://$service:8484/metrics"

step "another name is refused, unless it is a second cluster"
refused 'set fullnameOverride: sluice' upgrade_as audit --no-hooks --set audit.nameOverride=audit
kubectl annotate statefulset sluice sluice/sibling=sluice-audit
upgrade_as audit --dry-run=server --set audit.nameOverride=audit

step "a rollback to the first chart scales down"
helm rollback sluice 1 --timeout 10m
is '[.nodes[].state] == ["alive", "gone"]'
keeps orders 100

step "a lost Secret is not generated again"
kubectl delete secret sluice-secrets
refused 'restore it' upgrade_as bus
