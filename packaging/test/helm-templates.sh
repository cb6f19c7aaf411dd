#!/usr/bin/env bash
# Checks what the chart renders, without a cluster.
# shellcheck source=packaging/test/lib.sh
. "$(dirname "$0")/lib.sh"
need helm kubectl jq
chart=$PWD/packaging/helm/sluice
export KUBECONFIG=/dev/null

refused() { says "$1" bash -c '! "$@"' - helm template shop "$chart" --set "$2"; }
# render VALUES [CHART]: for the checks that follow.
render() {
  helm template shop "${2:-$chart}" --set "$1" | kubectl annotate --local -f - -o json rendered=true | jq -s . >"$work/objects"
}
holds() { jq -e "$1" "$work/objects" >/dev/null || fail "want $1"; }
# each KIND CONDITION: there is an object of that kind, and all meet the condition.
each() { holds "map(select(.kind == \"$1\")) | length > 0 and all($2)"; }
# shellcheck disable=SC2016
first_values='podLogs.enabled=true,serviceMonitor.enabled=true,external.enabled=true,external.host=$(POD).example.com'
everything="$first_values,podLogs.multilinePresets={java,go}"

step "the chart lints, and refuses bad values"
helm lint --strict --quiet "$chart" --set "$everything"
refused replicaz replicaz=3
refused external.host external.enabled=true
refused settings.node settings.node=n1
refused fullnameOverride fullnameOverride=Not_a_name
refused 'cannot have fewer' bootstrapNodes=3,replicas=1
refused 'parent chart' enabled=false
refused loadBalancerSourceRanges 'external.loadBalancerSourceRanges={192.0.2.1}'
refused NodePort 'external.enabled=true,external.type=NodePort,external.loadBalancerSourceRanges={192.0.2.0/24}'

step "the first chart's values render the same immutable fields"
git archive b175a93c99b3d09f75bffc7b6ccf28d106fd2de4 packaging/helm/sluice | tar -xC "$work"
first=$work/packaging/helm/sluice
immutable='map(select(.kind == "StatefulSet" or .kind == "DaemonSet" or .immutable) |
  [.metadata.name, .data, (.spec | .selector, .serviceName, .podManagementPolicy, .volumeClaimTemplates)])'
render "$first_values,secrets.create=false" "$first"
before=$(jq -c "$immutable" "$work/objects")
cp -r "$chart"/{templates,values.schema.json} "$first" # as --reuse-values does
render "$first_values,secrets.create=false" "$first"
holds "$immutable == $before"

step "only the rollout controller replaces pods, which do not get Kafka's defaults"
render scaleGuard=false,rackLabel=
each StatefulSet '.spec.updateStrategy.type == "OnDelete"'
each Deployment '.spec.template.spec.containers[0].args == ["kubernetes", "rollout", "shop-sluice"]'
holds 'all(.metadata.namespace)'
each StatefulSet '.spec.template.spec.containers[0] | any(.env[]; . == {name: "SLUICE_KAFKA_ENV", value: "false"}) and all(.args[]; test("jmx") | not)'

step "RollingUpdate has no partition that kubectl rollout status would take for the end"
render updateStrategy=RollingUpdate
each StatefulSet '.spec.updateStrategy == {type: "RollingUpdate", rollingUpdate: {partition: 0}}'
refused updateStrategy updateStrategy=Recreate

step "it is a subchart, twice, of a parent with the same name"
parent=$work/sluice
helm create "$parent" >/dev/null
rm -r "$parent"/templates/{*.yaml,tests}
cp -r "$chart" "$parent/charts/"
echo 'dependencies: [{name: sluice, version: "*", alias: bus, condition: bus.enabled}, {name: sluice, version: "*", alias: Audit_Log}]' >>"$parent/Chart.yaml"
sets='map(select(.kind == "StatefulSet") | [.metadata.name, .spec.selector.matchLabels["app.kubernetes.io/name"]]) | sort'
says 'own nameOverride' bash -c '! "$@"' - helm template shop "$parent"
render bus.enabled=true,global.team=shop,bus.nameOverride=bus,Audit_Log.fullnameOverride=audit "$parent"
holds "$sets"' == [["audit", "audit-log"], ["shop-bus", "bus"]]'
holds 'length == (unique_by([.kind, .metadata.name]) | length)'
render bus.enabled=false "$parent"
holds "$sets"' == [["shop-sluice", "sluice"]]'

step "fullnameOverride names every object"
render "$everything,fullnameOverride=kafka"
holds 'all(.metadata.name | startswith("kafka")) and (tostring | contains("shop-sluice") | not)'

step "without lookup the output is stable, and scaling changes nothing immutable"
render "$everything,secrets.create=hook,replicas=1"
cp "$work/objects" "$work/once"
render "$everything,secrets.create=hook,replicas=1"
cmp "$work/once" "$work/objects"
render "$everything,secrets.create=hook,replicas=3,bootstrapNodes=1"
holds "$immutable == $(jq -c "$immutable" "$work/once")"

step "the preflight hook knows the CA that was generated"
render secrets.create=true
checksum=$(jq -j '.[] | select(.kind == "Secret").data["ca.crt"] | @base64d' "$work/objects" | sha256sum)
holds "any(..; . == \"--ca-checksum=${checksum%% *}\")"

step "no pod needs ca.crt of the TLS Secret, no hook sees its key, and it verifies no peer"
render "$everything,tls.secretName=acme,serviceMonitor.caSecret.key=tls.crt"
mounts='[.. | objects | select(.name == "acme" and .items)]'
holds "$mounts"' | length > 0 and all(.optional or all(.items[]; .key != "ca.crt"))'
each Job "$mounts"' | all(.[].items[]; .key != "tls.key")'
each StatefulSet '[.spec.template.spec.containers[0].args[] | select(test("-ca="))] == ["--cluster-ca=/etc/sluice/cluster-ca.crt"]'
each StatefulSet '[.. | objects | select(any(.items[]?; .path == "cluster-ca.crt")).name] == ["shop-sluice-secrets"]'
each ServiceMonitor '.spec.endpoints[0].tlsConfig.ca.secret == {name: "acme", key: "tls.crt"}'

step "source ranges, and the annotations and labels of hooks and the rollout controller"
render "$everything,external.loadBalancerSourceRanges={192.0.2.0/24},secrets.create=hook,hooks.podAnnotations.a=b,hooks.podLabels.c=d,rollout.podAnnotations.e=f,rollout.podLabels.g=h"
holds '[.[].spec | select(.type == "LoadBalancer").loadBalancerSourceRanges] == [range(3) | ["192.0.2.0/24"]]'
each Job '.spec.template.metadata | .annotations.a == "b" and .labels.c == "d"'
each Deployment '(.spec.template.metadata | .annotations.e == "f" and .labels.g == "h") and .spec.selector.matchLabels.g == null'

step "Strimzi's metric names and labels"
render "$everything,metrics.strimzi=true"
each StatefulSet 'any(.spec.template.spec.containers[0].args[]; . == "--jmx-exporter-metrics=true")'
each ServiceMonitor '.spec.endpoints[0].relabelings | map({(.targetLabel): (.replacement // .sourceLabels[0])}) | add |
  .strimzi_io_cluster == "shop-sluice" and .strimzi_io_name == "shop-sluice-kafka" and .kubernetes_pod_name == "__meta_kubernetes_pod_name"'
holds 'map(select(.kind == "Service" and .metadata.labels["app.kubernetes.io/component"] == "node")) | length == 1' # each pod is scraped once
