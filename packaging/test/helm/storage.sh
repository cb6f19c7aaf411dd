# shellcheck shell=bash disable=SC2154
# Grows volumes with the commands of docs/operate/kubernetes.md. Local volumes have no driver
# that resizes them, so they are tmpfs mounts, which this test resizes to what the claims ask for.

has_free_gib() {
  curl -fsS "http://$1.sluice-nodes.storage.svc.cluster.local:8484/metrics" |
    awk -v gib="$2" '/^sluice_store_free_bytes/ {free = $2} END {exit !(free > gib * 2^30)}'
}
claimed() { kubectl get pvc "data-$1" -o jsonpath='{.spec.resources.requests.storage}'; }

step "an upgrade of storage.size alone names the procedure"
storage_class=expandable
kubectl apply -f - <<END
---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: $storage_class}, provisioner: kubernetes.io/no-provisioner, allowVolumeExpansion: true}
END
volumes sluice-{0,1}
for pod in sluice-{0,1}; do mount -t tmpfs -o size=20G tmpfs $pod; done
printf '%s\n' 'replicas: 2' 'insecure: true' "storage: {className: $storage_class}" >>values.yaml
upgrade
"$sluice" topic create orders --partitions 2 --bootstrap-server "$service:9092"
seq 100 | "$sluice" topic produce orders --bootstrap-server "$service:9092"
refused cascade=orphan upgrade --set storage.size=50Gi

step "the procedure grows them without a restart"
before=$(uids sluice-{0,1})
run_documented 'Grow the volumes'
for pod in sluice-{0,1}; do
  size=$(claimed $pod)
  mount -o "remount,size=${size%i}" $pod
  eventually has_free_gib $pod 45
done
says '^50Gi$' kubectl get statefulset sluice -o jsonpath='{..requests.storage}'
[ "$(uids sluice-{0,1})" = "$before" ] || fail "growing the volumes restarted a pod"
SLUICE_BOOTSTRAP_SERVER=$service:9092 keeps orders 100
umount --lazy sluice-{0,1}
