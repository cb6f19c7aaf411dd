# shellcheck shell=bash disable=SC2154
# TLS Secrets without ca.crt, as ACME issuers and kubectl create secret tls write them.

new_key=(-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
# issue SECRET NAMES: a certificate of the CA in issuer.crt.
issue() {
  openssl req "${new_key[@]}" -CA issuer.crt -CAkey issuer.key -subj /CN=admin -keyout tls.key -out tls.crt \
    -addext basicConstraints=CA:FALSE -addext "subjectAltName=$2" 2>/dev/null
  kubectl create secret tls "$1" --cert tls.crt --key tls.key --dry-run=client -o yaml | kubectl apply -f -
}
serves() { [ "$(openssl s_client -connect "$1" </dev/null 2>/dev/null | openssl x509)" = "$(cat tls.crt)" ]; }
# scrapes: with the CA that the ServiceMonitor names.
scrapes() {
  local key name
  read -r key name < <(kubectl get servicemonitor sluice -o json | jq -r '.spec.endpoints[0].tlsConfig.ca.secret | "\(.key) \(.name)"')
  kubectl get secret "$name" -o json | jq -r ".data[\"$key\"] | @base64d" >scrape.crt
  says '^sluice_ready' curl -fsS --cacert scrape.crt --user "prometheus:$(secret prometheus.password)" "https://$service:8484/metrics"
}

step "a public certificate serves the external listener alone"
kubectl apply -f - <<END
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: servicemonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: ServiceMonitor, plural: servicemonitors}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
END
volumes sluice-{0,1}
host=$(kubectl get node node -o jsonpath='{.status.addresses[0].address}')
openssl req "${new_key[@]}" -subj /CN=issuer -keyout issuer.key -out issuer.crt 2>/dev/null
issue public "IP:$host"
printf '%s\n' 'replicas: 2' 'serviceMonitor: {enabled: true}' 'users: {acls: [shop write --topic orders]}' >>values.yaml
upgrade --set tls.secretName=public,external.enabled=true,external.type=NodePort,external.firstNodePort=31190
log_in
sed s/ca.crt/issuer.crt/ admin.properties >issuer.properties
node 1 topic create orders --partitions 2
seq 100 | "$sluice" topic produce orders --command-config issuer.properties --bootstrap-server "$host:31190"
keeps orders 100
scrapes
refused 'certificate|x509' node 0 topic list --bootstrap-server "$host:31190" # the pods do not trust its issuer

step "one that names the Service serves clients inside Kubernetes"
names=DNS:$service,DNS:*.sluice-nodes.tls.svc.cluster.local
issue private "$names"
upgrade --set tls.secretName=private
SLUICE_COMMAND_CONFIG=issuer.properties keeps orders 100
says orders node 0 topic list
scrapes

step "it is renewed without a restart"
issue private "$names"
kubectl annotate pod sluice-0 sluice-1 synced=now # the kubelet then mounts it at once
for pod in sluice-{0,1}; do eventually serves "$pod.sluice-nodes.tls.svc.cluster.local:9092"; done
says orders node 0 topic list
