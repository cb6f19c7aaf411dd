{{- /* What values.schema.json cannot say. */}}
{{- $name := include "sluice.name" . }}
{{- if or (gt (len $name) 45) (not (regexMatch "^[a-z]" $name)) }}
{{- fail (printf "the name %s must start with a letter and have at most 45 characters; choose another release name" $name) }}
{{- end }}
{{- $bootstrap := include "sluice.bootstrapNodes" . }}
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
{{- range splitList " " "node broker-id rack bootstrap routes data kafka kafka-advertise http http-tls cluster cluster-advertise cluster-key cluster-cert cluster-cert-key cluster-ca nats-url tls-cert tls-key initial-users acls insecure-public broker-configs settings server-properties" }}
{{- if hasKey $.Values.settings . }}
{{- fail (printf "settings.%s: the chart sets it; see values.yaml for the value that does" .) }}
{{- end }}
{{- end }}
