{{/*
A parent chart's templates replace those of the same name, so none here has a name that helm create
gives to a parent called sluice. An upgrade with --reuse-values lacks the values that were added
since the install: read those as (.Values.hooks).podLabels.
*/}}

{{/*
.Chart.Name is the alias, if a parent chart gives one. It is in no name, so that changing it leaves no volume
behind. It only separates the selectors of clusters that differ in fullnameOverride alone.
*/}}
{{- define "sluice.appName" -}}
{{- $alias := .Chart.Name | lower | replace "_" "-" -}}
{{ .Values.nameOverride | default (ternary "sluice" $alias (empty .Values.fullnameOverride)) }}
{{- end }}

{{/* The StatefulSet's name, and the prefix of all others. */}}
{{- define "sluice.clusterName" -}}
{{- $app := include "sluice.appName" . }}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name $app) (contains $app .Release.Name) -}}
{{ .Values.fullnameOverride | default $name | replace "." "-" }}
{{- end }}

{{/* The name of objects that have no namespace. */}}
{{- define "sluice.globalName" -}}
{{ include "sluice.clusterName" . }}.{{ .Release.Namespace }}
{{- end }}

{{- define "sluice.service" -}}
{{ include "sluice.clusterName" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The domain of the pods' names. */}}
{{- define "sluice.domain" -}}
{{ include "sluice.clusterName" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "sluice.releaseLabels" -}}
app.kubernetes.io/name: {{ include "sluice.appName" . | quote }}
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{- define "sluice.nodeLabels" -}}
{{ include "sluice.releaseLabels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* metadata for (list $ SUFFIX). */}}
{{- define "sluice.metadata" -}}
{{- $ := first . -}}
name: {{ include "sluice.clusterName" $ }}{{ last . }}
namespace: {{ $.Release.Namespace }}
labels:
  {{- include "sluice.releaseLabels" $ | nindent 2 }}
{{- end }}

{{/* How many nodes started the cluster. Their volumes depend on it, so it never changes. */}}
{{- define "sluice.bootstrapNodes" -}}
{{- $kept := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-bootstrap" (include "sluice.clusterName" .)) -}}
{{ dig "data" "nodes" (.Values.bootstrapNodes | default (ternary 3 1 (ge (int .Values.replicas) 3))) $kept }}
{{- end }}

{{/* Sets .newCA if this rendering generates the Secret. All templates get the same one. */}}
{{- define "sluice.generateCA" -}}
{{- if and (eq (toString .Values.secrets.create) "true") (not .Values.insecure) (not .newCA) }}
{{- if not (lookup "v1" "Secret" .Release.Namespace (printf "%s-secrets" (include "sluice.clusterName" .))) }}
{{- $_ := set . "newCA" (genCA (printf "sluice CA %s" (randAlphaNum 8)) 3650) }}
{{- end }}
{{- end }}
{{- end }}

{{/* A value as text; Helm would print a large number as 1e+06. */}}
{{- define "sluice.text" -}}
{{ if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{- define "sluice.externalHost" -}}
{{ .Values.external.host | default "$(HOST_IP)" }}
{{- end }}

{{/* The annotations of what outlives the release. */}}
{{- define "sluice.keep" -}}
annotations:
  helm.sh/resource-policy: keep
  argocd.argoproj.io/sync-options: Prune=false,Delete=false
{{- end }}

{{/* The admin's client.properties, with a placeholder for the password. */}}
{{- define "sluice.clientProperties" -}}
bootstrap.servers={{ include "sluice.service" . }}:9092
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="{password}";
ssl.truststore.type=PEM
ssl.truststore.location=ca.crt
{{ end }}

{{/* Where client.properties and its ca.crt are. With tls.secretName an init container chooses the latter. */}}
{{- define "sluice.clientDir" -}}
{{ if .Values.tls.secretName }}/run/sluice{{ else }}/etc/sluice{{ end }}
{{- end }}

{{/* For (list $ OPTIONAL), the sources of a projected volume that verify the nodes. A TLS Secret need not have ca.crt. */}}
{{- define "sluice.trustSources" -}}
{{- $ := first . -}}
- secret:
    name: {{ $.Values.tls.secretName | default (printf "%s-secrets" (include "sluice.clusterName" $)) }}
    optional: true
    items: [{key: ca.crt, path: ca.crt}]
{{- if $.Values.tls.secretName }}
- secret: {name: {{ quote $.Values.tls.secretName }}, optional: {{ last . }}, items: [{key: tls.crt, path: tls.crt}]}
{{- end }}
{{- end }}

{{/* What all containers have. */}}
{{- define "sluice.container" -}}
image: {{ printf "%s:%s" .Values.image.repository .Values.image.tag | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
command: [/sluice]
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* What all pods have. A Service called sluice or kafka would set SLUICE_* or KAFKA_* variables. */}}
{{- define "sluice.pod" -}}
enableServiceLinks: false
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The pod spec's part that nodes, hooks and the rollout controller share. */}}
{{- define "sluice.placement" -}}
{{ include "sluice.pod" . }}
securityContext: {{ toJson .Values.podSecurityContext }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}
