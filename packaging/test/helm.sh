#!/usr/bin/env bash
# helm.sh [PART...]: installs the chart on the cluster of kubernetes.sh, with an image of SLUICE_BINARY,
# and treats it as an operator does. The parts are the files in helm/; each has a namespace of its own.
# shellcheck source=packaging/test/lib.sh
. "$(dirname "$0")/lib.sh"
sluice=${SLUICE_BINARY:-}
if [ -z "${TEST_WORK:-}" ]; then
  need helm kubectl etcd kube-{apiserver,controller-manager,scheduler,proxy} kubelet containerd /usr/lib/cni/ptp
  need debootstrap dnsmasq busybox jq curl openssl ip iptables unshare
  need_containers
  [ -x "$sluice" ] || skip "needs a static binary's absolute path in SLUICE_BINARY"
  packaging/image/build.sh "$sluice"
  mkdir "$work/test"
  podman save --quiet --output "$work/test/image.tar" localhost/sluice:latest
  TEST_WORK=$work/test packaging/test/kubernetes.sh "$work/cluster" packaging/test/helm.sh "$@"
  exit
fi

root=$PWD
chart=$root/packaging/helm/sluice
trap '[ $? = 0 ] || { describe; false; } && finish || finish' EXIT

describe() {
  kubectl get pods --all-namespaces
  kubectl get events | tail -n 20
  kubectl logs --selector app.kubernetes.io/name=sluice --all-containers --prefix --tail 25 --ignore-errors
}
upgrade() { helm upgrade --install sluice "$chart" --values values.yaml --timeout 10m "$@" >/dev/null; }
fails() { ! "$@"; }
refused() { says "$1" fails "${@:2}"; }
node() { kubectl exec "sluice-$1" -- /sluice "${@:2}"; }
is() { node 0 cluster info -o json | jq -e "$1" >/dev/null || { node 0 cluster info && fail "want $1"; }; }
ready() { eventually kubectl wait --for condition=Ready --timeout 5m pod "$@"; }
keeps() { says "^$2\$" bash -c '"$@" | sort -u | wc -l' - "$sluice" topic consume "$1" --exit; }
secret() { kubectl get secret sluice-secrets -o json | jq -r ".data[\"$1\"] | @base64d"; }
uids() { kubectl get pod "$@" -o jsonpath='{..metadata.uid}{..metadata.deletionTimestamp}'; }

# log_in: sluice's commands run as the admin from now on.
log_in() {
  secret ca.crt >./ca.crt
  secret client.properties >admin.properties
  export SLUICE_COMMAND_CONFIG=admin.properties
}

# run_documented HEADING: runs the commands under that heading of docs/operate/kubernetes.md.
run_documented() {
  local fence='```' commands
  commands=$(sed -n "/^## $1/,/^$fence\$/p" "$root/docs/operate/kubernetes.md" | sed "1,/^${fence}sh/d; \$d")
  (cd "$root" && bash -ec "${commands:?}" >/dev/null)
}

# volumes POD...: a volume for each pod's claim, in the folder of its name.
volumes() {
  local pod
  for pod; do
    mkdir -p "$pod"
    kubectl create -f - >/dev/null <<END
apiVersion: v1
kind: PersistentVolume
metadata: {name: $part-$pod}
spec:
  capacity: {storage: 20Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: "${storage_class:-}"
  local: {path: $PWD/$pod}
  claimRef: {namespace: $part, name: data-$pod}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
END
  done
}

ctr images import "$work/image.tar"
[ $# -gt 0 ] || set -- lifecycle open subchart rollout status tls template storage
for part; do
  mkdir "$work/$part" && cd "$work/$part"
  kubectl create namespace "$part"
  kubectl config set-context --current --namespace "$part" >/dev/null
  # shellcheck disable=SC2034
  service=sluice.$part.svc.cluster.local
  unset SLUICE_COMMAND_CONFIG storage_class
  printf '%s\n' 'resources: {requests: {cpu: 10m, memory: 256Mi}}' 'minReadySeconds: 2' 'settings: {drain: 3s}' >values.yaml
  # shellcheck source=/dev/null
  . "$root/packaging/test/helm/$part.sh"
  helm list --short | xargs -r helm uninstall >/dev/null
  kubectl delete namespace "$part" --wait=false
done
