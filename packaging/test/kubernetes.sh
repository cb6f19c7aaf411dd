#!/usr/bin/env bash
# Runs COMMAND beside a Kubernetes cluster of one node, and ends the cluster with it:
#
#   kubernetes.sh DIR COMMAND...
#
# DIR gets the cluster's state and logs. Everything runs in network, mount and PID namespaces
# of its own, so the machine's network, /run and /var stay as they are. dnsmasq stands in for CoreDNS.
set -euo pipefail
if [ $$ != 1 ]; then exec unshare --net --mount --uts --pid --fork --mount-proc --kill-child "$BASH" "$0" "$@"; fi
mkdir -p "$1" && dir=$(cd "$1" && pwd) && shift
node=10.9.0.1
export KUBECONFIG=$dir/kubeconfig HOME=$dir CONTAINERD_ADDRESS=$dir/containerd.sock CONTAINERD_NAMESPACE=k8s.io
cd "$dir"

start() { "$@" >"$1.log" 2>&1 & }

await() {
  local deadline=$((SECONDS + 300))
  until "$@" >await.log 2>&1; do
    ((SECONDS < deadline)) || { echo "no success in 300 s: $*; see the logs in $dir"; cat await.log; exit 1; }
    sleep 1
  done
}

isolate() {
  hostname node
  ip link set lo up
  ip link add node type veth peer name nowhere
  ip address add $node/24 dev node
  ip link set node up
  ip link set nowhere up
  ip route add default dev node # for the addresses of Services
  mkdir -p var/{lib,log} hosts cni
  ln -sfn /run var/run
  mount --bind var /var
  mount -t tmpfs tmpfs /run
  mount --make-rshared /
  for sysctl in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}; do
    cat "/proc/sys/$sysctl" >"var/${sysctl##*/}" # the kubelet changes these, so it gets copies
    mount --bind "var/${sysctl##*/}" "/proc/sys/$sysctl"
  done
  printf 'nameserver %s\n' $node >resolv.conf
  mount --bind resolv.conf /etc/resolv.conf
}

control_plane() {
  local token
  token=$(openssl rand -hex 16)
  echo "$token,admin,1,system:masters" >tokens.csv
  openssl genrsa -out accounts.key 2048 2>/dev/null
  start etcd --data-dir etcd --unsafe-no-fsync
  start kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certs --advertise-address $node --token-auth-file tokens.csv \
    --watch-cache=false --authorization-mode RBAC --service-cluster-ip-range 10.96.0.0/24 --kubelet-preferred-address-types InternalIP \
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key --service-account-issuer https://kubernetes
  await test -s certs/apiserver.crt
  {
    kubectl config set-cluster test --server https://$node:6443 --certificate-authority certs/apiserver.crt
    kubectl config set-credentials test --token "$token"
    kubectl config set-context test --cluster test --user test
    kubectl config use-context test
  } >/dev/null
  await kubectl get --raw /readyz
  start kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file certs/apiserver.crt \
    --controllers '*,-node-lifecycle-controller' --flex-volume-plugin-dir "$dir/flex"
  start kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
}

worker() {
  cat >cni/pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.244.0.0/16", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END
  cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
grpc.address = "$CONTAINERD_ADDRESS"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/busybox:test"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$dir/cni"}
END
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix://$CONTAINERD_ADDRESS
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
featureGates: {KubeletInUserNamespace: true} # needs no CAP_SYS_RESOURCE
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
failCgroupV1: false
oomScoreAdj: 0
evictionHard: {memory.available: 100Mi}
imageGCHighThresholdPercent: 100
volumePluginDir: $dir/flex
containerLogMaxSize: 64Ki
clusterDNS: [$node]
clusterDomain: cluster.local
END
  start containerd --config containerd.toml
  await ctr version
  busybox_image
  start kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip $node --node-labels topology.kubernetes.io/zone=zone-a
  start kube-proxy --kubeconfig kubeconfig --cluster-cidr 10.244.0.0/16 --oom-score-adj 0 --conntrack-max-per-core 0
  await kubectl wait node/node --for condition=Ready
  await kubectl taint node node node.kubernetes.io/not-ready- # the controller for that is off: it evicts on a busy machine
  await kubectl get serviceaccount default
}

# busybox_image is the pods' pause container, and a shell for tests.
busybox_image() {
  mkdir -p image/layer && cp "$(command -v busybox)" image/layer/
  tar -C image/layer -cf image/layer.tar busybox
  jq -n --arg layer "sha256:$(sha256sum <image/layer.tar | cut -d' ' -f1)" --arg arch "$(dpkg --print-architecture)" \
    '{os: "linux", architecture: $arch, config: {Cmd: ["/busybox", "sleep", "inf"]}, rootfs: {type: "layers", diff_ids: [$layer]}}' >image/config.json
  echo '[{"Config": "config.json", "RepoTags": ["localhost/busybox:test"], "Layers": ["layer.tar"]}]' >image/manifest.json
  tar -C image -c manifest.json config.json layer.tar | ctr images import - >/dev/null
}

# dns_records keeps the records of Services, and of the ready endpoints of headless ones.
dns_records() {
  while true; do
    kubectl get endpointslices --all-namespaces --watch -o name || sleep 1
  done | while read -r; do
    while read -r -t 0.1; do :; done
    kubectl get services,endpointslices --all-namespaces -o json | jq -r '.items[] | ".\(.metadata.namespace).svc.cluster.local" as $domain |
      if .kind == "Service" then select(.spec.clusterIP != "None") | "\(.spec.clusterIP) \(.metadata.name)\($domain)"
      else .metadata.labels["kubernetes.io/service-name"] as $service | .endpoints[]? | select(.hostname and .conditions.ready) |
        "\(.addresses[0]) \(.hostname).\($service)\($domain) \($service)\($domain)" end' >records.new && mv records.new hosts/records && kill -HUP "$1"
  done
}

# The namespaces end the processes, but the containers' cgroups would stay.
stop() {
  jobs -p | xargs -r kill
  runc --root /run/containerd/runc/k8s.io list -q | xargs -rn1 runc --root /run/containerd/runc/k8s.io delete --force
}

isolate
trap 'stop 2>/dev/null || true' EXIT
control_plane
start dnsmasq --keep-in-foreground --conf-file=/dev/null --user=root --no-resolv --no-hosts --local=/#/ --addn-hosts="$dir/hosts" --log-facility=-
start dns_records $!
worker
cd "$OLDPWD"
"$@"
