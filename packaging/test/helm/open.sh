# shellcheck shell=bash disable=SC2154
# Helm remembers how many nodes started a cluster.

step "an open cluster of one node grows to three"
volumes test-sluice-{0..2}
for replicas in 1 3; do
  helm upgrade --install test "$chart" --timeout 10m --set insecure=true,resources=null,replicas=$replicas >/dev/null
  says "healthy: $replicas node" "$sluice" cluster health --wait 2m --server test-sluice.open.svc.cluster.local:8484
done
