#!/usr/bin/env bash
# Installs the chart on the cluster of kubernetes.sh, with an image of SLUICE_BINARY, and
# rolls, scales and stops it as an operator does.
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
  TEST_WORK=$work/test packaging/test/kubernetes.sh "$work/cluster" packaging/test/helm.sh
  exit
fi

chart=$PWD/packaging/helm/sluice
service=sluice.default.svc.cluster.local
trap '[ $? = 0 ] || { describe; false; } && finish || finish' EXIT
cd "$work"

describe() {
  kubectl get pods --all-namespaces
  kubectl get events | tail -n 20
  kubectl logs --selector app.kubernetes.io/name=sluice --all-containers --prefix --tail 25 --ignore-errors
}
upgrade() { helm upgrade --install sluice "$chart" --values values.yaml --timeout 10m "$@" >/dev/null; }
refused() { says "$1" bash -c '! "$@"' - "${@:2}"; }
node() { kubectl exec "sluice-$1" -- /sluice "${@:2}"; }
is() { node 0 cluster info -o json | jq -e "$1" >/dev/null || { node 0 cluster info && fail "want $1"; }; }
ready() { eventually kubectl wait --for condition=Ready --timeout 5m pod "$@"; }
keeps() { says "^$2\$" bash -c '"$@" | sort -u | wc -l' - "$sluice" topic consume "$1" --exit; }

# volume NAMESPACE POD: a volume for that pod's claim.
volume() {
  mkdir -p "$work/$1-$2"
  kubectl create -f - <<END
apiVersion: v1
kind: PersistentVolume
metadata: {name: $1-$2}
spec:
  capacity: {storage: 20Gi}
  accessModes: [ReadWriteOnce]
  local: {path: $work/$1-$2}
  claimRef: {namespace: $1, name: data-$2}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
END
}

step "the chart lints, and refuses bad values"
helm lint --strict --quiet "$chart" --set podLogs.enabled=true,serviceMonitor.enabled=true
refused replicaz helm template "$chart" --set replicaz=3
refused external.host helm template "$chart" --set external.enabled=true
refused settings.node helm template "$chart" --set settings.node=n1

step "three nodes form in a restricted namespace"
ctr images import image.tar
for ordinal in 0 1 2 3 4; do volume default sluice-$ordinal; done
kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
kubectl create secret generic users --from-literal shop=correct-horse
cat >web.yaml <<END
version: 1
agents:
  web:
    placement: every
    sources: {in: {type: http, bind: 0.0.0.0, port: 5140, channels: [events]}}
    channels: {events: {type: memory}}
    sinks: {out: {type: http, channel: events, endpoint: "http://127.0.0.1:1/"}}
END
kubectl create configmap web --from-file web.yaml
cat >values.yaml <<END
resources: {requests: {cpu: 10m, memory: 256Mi}}
minReadySeconds: 2
settings: {drain: 3s}
brokerConfigs: {log.retention.ms: 86400000}
users: {secretName: users, acls: [shop write --topic orders]}
topologies: [web]
extraPorts: [{name: web, port: 5140}]
external: {enabled: true, type: NodePort}
END
upgrade --wait
says 'healthy: 3 nodes' node 0 cluster health --wait 2m
is '[.nodes[] | [.name, .number, .rack]] == [["sluice-0", 1, "zone-a"], ["sluice-1", 2, "zone-a"], ["sluice-2", 3, "zone-a"]]'
secret() { kubectl get secret sluice-secrets -o json | jq -r ".data[\"$1\"] | @base64d"; }
secret ca.crt >ca.crt
secret client.properties >admin.properties
export SLUICE_COMMAND_CONFIG=admin.properties

step "a user of the Secret writes through the external listener, and only where it may"
node 1 topic create orders other
sed 's/username=.*/username="shop" password="correct-horse";/' admin.properties >shop.properties
shop=(--command-config shop.properties --bootstrap-server "$(kubectl get pod sluice-0 -o jsonpath='{.status.hostIP}'):31091")
seq 100 | "$sluice" topic produce orders "${shop[@]}"
says ':31092' "$sluice" kafka-broker-api-versions "${shop[@]}"
echo no | refused '[Aa]uthoriz|AUTHORIZ' "$sluice" topic produce other "${shop[@]}"
says '^sluice_ready' curl -fsS --cacert ca.crt --user "prometheus:$(secret prometheus.password)" https://$service:8484/metrics
refused 401 curl -fsS --cacert ca.crt https://$service:8484/metrics

step "a sink that fails leaves its broker ready"
first=sluice-0.sluice-nodes.default.svc.cluster.local
curl -fsS --data '[{"body": "undeliverable"}]' http://$first:5140
eventually refused 503 curl -fsS http://$first:8484/readyz
says '^ok$' curl -fsS http://$first:8484/readyz/broker

"$sluice" verify --topic verify --partitions 12 --rate 200 --seconds 3600 --timeout 3m >verify.log 2>&1 &
verify=$!

step "a rolling update"
before=$(kubectl get statefulset sluice -o jsonpath='{.status.updateRevision}')
echo 'podAnnotations: {rolled: once}' >>values.yaml
upgrade
says 'No resources' kubectl get pods --selector "controller-revision-hash=$before"

step "3 to 4 nodes, and back"
upgrade --set replicas=4
is '.nodes[3].replicas > 0 and .moves == []'
upgrade
is '[.nodes[].state] == ["alive", "alive", "alive", "gone"]'
kubectl wait --for delete pod/sluice-3 --timeout 2m

step "3 to 5 nodes, over the old volume"
upgrade --set replicas=5
is '[.nodes[] | .state == "alive" and .replicas > 0] | length == 5 and all'
"$sluice" topic create single --partitions 10 --replicas 1
seq 5000 | "$sluice" topic produce single

step "no scale-down that would lose replicas"
refused 'helm upgrade' kubectl scale statefulset sluice --replicas 3
"$sluice" topic create wide --partitions 1 --replicas 4
refused sluice-drain helm upgrade sluice "$chart" --values values.yaml
says 'topic wide has more replicas' kubectl logs job/sluice-drain
is '[.nodes[] | .state == "alive"] | length == 5 and all'
"$sluice" topic delete wide --yes

step "5 to 3 nodes at once, by a rollback"
helm rollback sluice 2 --timeout 10m
is '[.nodes[].state] == ["alive", "alive", "alive", "gone", "gone"]'
keeps single 5000
kill $verify
wait $verify || fail "$(cat verify.log)"
tail -n 8 verify.log

step "a cold start and a rolling update with one node down"
kubectl scale statefulset sluice --replicas 0
kubectl wait --for delete pod --selector app.kubernetes.io/component=node --timeout 3m
mv default-sluice-0 lost
kubectl scale statefulset sluice --replicas 3
ready sluice-1 sluice-2
upgrade --no-hooks --set podAnnotations.rolled=twice
kubectl wait --for 'jsonpath={.status.updatedReplicas}=3' statefulset/sluice --timeout 5m
mv lost default-sluice-0
ready sluice-0 sluice-1 sluice-2

step "a new install finds its data; it has its own certificate, and collects pod logs"
helm uninstall sluice --wait --cascade foreground
kubectl label --overwrite namespace default pod-security.kubernetes.io/enforce=privileged
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=own -keyout tls.key -out ca.crt \
  -addext "subjectAltName=DNS:$service,DNS:*.${first#*.}" 2>/dev/null
kubectl create secret generic own --from-file tls.key --from-file tls.crt=ca.crt --from-file ca.crt
upgrade --wait --set tls.secretName=own,podLogs.enabled=true
keeps single 5000
kubectl annotate pod --selector app.kubernetes.io/component=pod-logs synced=now # the kubelet then mounts the new token at once
eventually says 'connected +role=pod-logs .* pod-logs@1' node 0 fleet list
# A line above 16 KiB is split, and the kubelet rotates at 64 KiB.
# shellcheck disable=SC2016
kubectl run talker --image localhost/busybox:test --restart Never -- /busybox sh -c \
  'printf "%020000d\n" 0; for i in $(/busybox seq 300); do printf "%0999d\n" $i; /busybox sleep 0.1; done; /busybox sleep inf'
collected() {
  "$sluice" topic consume pod-logs --exit --format '%h %s %v\n' | grep -a 'pod.talker' | sort -u >lines
  [ "$(grep -c ' 999 ' lines)" = 300 ] && says 'namespace.default.* 20000 ' cut -c-200 lines
}
eventually collected
compgen -G '/var/log/pods/default_talker_*/talker/0.log.*' >/dev/null || fail "the kubelet has not rotated the log"
helm uninstall sluice

step "an open cluster of one node grows to three"
kubectl create namespace open
for ordinal in 0 1 2; do volume open test-sluice-$ordinal; done
for replicas in 1 3; do
  helm upgrade --install test "$chart" --namespace open --timeout 10m --set insecure=true,resources=null,replicas=$replicas >/dev/null
  says "healthy: $replicas node" "$sluice" cluster health --wait 2m --command-config= --server test-sluice.open.svc.cluster.local:8484
done
