{{- /* What values.schema.json cannot say. */}}
{{- $name := include "sluice.clusterName" . }}
{{- if or (gt (len $name) 45) (not (regexMatch "^[a-z]" $name)) }}
{{- fail (printf "the name %s must start with a letter and have at most 45 characters; set fullnameOverride, or choose another release name" $name) }}
{{- end }}
{{- if and .Chart.IsRoot (eq (toString .Values.enabled) "false") }}
{{- fail "enabled: false is for the condition of a parent chart's dependency; to remove this release, use helm uninstall" }}
{{- end }}
{{- /* .Release is the only map that the subcharts of a parent share. */}}
{{- range list (printf "name %s" $name) (printf "label %s" (include "sluice.appName" .)) }}
{{- if hasKey $.Release . }}
{{- fail (printf "the subcharts %s and %s have the same %s; give the new one its own nameOverride" $.Chart.Name (get $.Release .) .) }}
{{- end }}
{{- $_ := set $.Release . $.Chart.Name }}
{{- end }}
{{- /* The preflight hook checks this too, for Argo CD. */}}
{{- $installed := dict }}
{{- $known := lookup "v1" "Pod" .Release.Namespace (printf "%s-0" $name) }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- if and (dig "annotations" "sluice/replicas" "" .metadata) (eq (dig "labels" "app.kubernetes.io/instance" "" .metadata) $.Release.Name) }}
{{- $installed = .metadata }}
{{- $known = or $known (eq $name .metadata.name (get .metadata.annotations "sluice/sibling")) }}
{{- end }}
{{- end }}
{{- if and $installed (not $known) }}
{{- fail (printf "this upgrade would start an empty cluster called %s; to keep the installed one, set fullnameOverride: %s and nameOverride: %s; to add one, run kubectl annotate --overwrite statefulset %[2]s sluice/sibling=%[1]s" $name $installed.name (get $installed.labels "app.kubernetes.io/name")) }}
{{- end }}
{{- $bootstrap := include "sluice.bootstrapNodes" . }}
{{- if and .Values.bootstrapNodes (ne (int .Values.bootstrapNodes) (int $bootstrap)) }}
{{- fail (printf "bootstrapNodes: this cluster was started with %s, and its volumes depend on that" $bootstrap) }}
{{- end }}
{{- if lt (int .Values.replicas) (int $bootstrap) }}
{{- fail (printf "replicas: this cluster was started with %s nodes and cannot have fewer" $bootstrap) }}
{{- end }}
{{- with dig "data" "insecure" "" (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-bootstrap" $name)) }}
{{- if ne . (toString $.Values.insecure) }}
{{- fail (printf "insecure: this cluster was installed with %s, and a rolling update cannot change that; install a new release" .) }}
{{- end }}
{{- end }}
{{- if and .Values.insecure (or .Values.tls.secretName .Values.users.secretName .Values.users.acls) }}
{{- fail "insecure: true would ignore tls and users; remove it or them" }}
{{- end }}
{{- if and .Values.external.enabled (eq .Values.external.type "LoadBalancer") (not (contains "$(POD)" .Values.external.host)) }}
{{- fail "external.host: each pod's load balancer needs a name, as in $(POD).kafka.example.com" }}
{{- end }}
{{- if and .Values.external.enabled .Values.external.loadBalancerSourceRanges (ne .Values.external.type "LoadBalancer") }}
{{- fail "external.loadBalancerSourceRanges: Kubernetes does not apply them to a NodePort; remove them, or set external.type to LoadBalancer" }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- /* Kubernetes rewrites 1.5Gi as 1536Mi; the annotation has the size as it was given. */}}
{{- $size := (first .spec.volumeClaimTemplates).spec.resources.requests.storage }}
{{- if not (has $.Values.storage.size (list $size (dig "metadata" "annotations" "sluice/storage" $.Values.storage.size .))) }}
{{- fail (printf "storage.size: Kubernetes cannot change a StatefulSet's %s. Resize its claims, run kubectl delete statefulset %s --cascade=orphan, and upgrade again: see docs/operate/kubernetes.md#grow-the-volumes" $size $name) }}
{{- end }}
{{- end }}
{{- range splitList " " "node broker-id rack bootstrap routes data kafka kafka-advertise http http-tls cluster cluster-advertise cluster-key cluster-cert cluster-cert-key cluster-ca nats-url tls-cert tls-key initial-users acls insecure-public broker-configs settings server-properties" }}
{{- if hasKey $.Values.settings . }}
{{- fail (printf "settings.%s: the chart sets it; see values.yaml for the value that does" .) }}
{{- end }}
{{- end }}
