# shellcheck shell=bash disable=SC2154
# A secured cluster is used, scaled under load, stopped and installed again.

step "three nodes form in a restricted namespace"
volumes sluice-{0..4}
kubectl label namespace lifecycle pod-security.kubernetes.io/enforce=restricted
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
log_in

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
first=sluice-0.sluice-nodes.lifecycle.svc.cluster.local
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
refused 'not drained' helm upgrade sluice "$chart" --values values.yaml --no-hooks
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

step "a cold start with one node down"
kubectl scale statefulset sluice --replicas 0
kubectl wait --for delete pod --selector app.kubernetes.io/component=node --timeout 3m
mv sluice-0 lost
kubectl scale statefulset sluice --replicas 3
ready sluice-1 sluice-2
mv lost sluice-0
ready sluice-0 sluice-1 sluice-2

step "a new install finds its data; it has its own certificate, and collects pod logs"
helm uninstall sluice --wait --cascade foreground
kubectl label --overwrite namespace lifecycle pod-security.kubernetes.io/enforce=privileged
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
  [ "$(grep -c ' 999 ' lines)" = 300 ] && says 'namespace.lifecycle.* 20000 ' cut -c-200 lines
}
eventually collected
compgen -G '/var/log/pods/lifecycle_talker_*/talker/0.log.*' >/dev/null || fail "the kubelet has not rotated the log"
