{{/* The StatefulSet's name, and the prefix of all others. */}}
{{- define "sluice.name" -}}
{{ ternary .Release.Name (printf "%s-sluice" .Release.Name) (contains "sluice" .Release.Name) | replace "." "-" }}
{{- end }}

{{/* The name of objects that have no namespace. */}}
{{- define "sluice.globalName" -}}
{{ include "sluice.name" . }}.{{ .Release.Namespace }}
{{- end }}

{{- define "sluice.service" -}}
{{ include "sluice.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The domain of the pods' names. */}}
{{- define "sluice.domain" -}}
{{ include "sluice.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "sluice.labels" -}}
app.kubernetes.io/name: sluice
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "sluice.nodeLabels" -}}
{{ include "sluice.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* metadata for (list $ SUFFIX). */}}
{{- define "sluice.metadata" -}}
{{- $ := first . -}}
name: {{ include "sluice.name" $ }}{{ last . }}
namespace: {{ $.Release.Namespace }}
labels:
  {{- include "sluice.labels" $ | nindent 2 }}
{{- end }}

{{/* How many nodes started the cluster. Their volumes depend on it, so it never changes. */}}
{{- define "sluice.bootstrapNodes" -}}
{{- $kept := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-bootstrap" (include "sluice.name" .)) -}}
{{ dig "data" "nodes" (ternary 3 1 (ge (int .Values.replicas) 3)) $kept }}
{{- end }}

{{/* A value as text; Helm would print a large number as 1e+06. */}}
{{- define "sluice.text" -}}
{{ if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{- define "sluice.externalHost" -}}
{{ .Values.external.host | default "$(HOST_IP)" }}
{{- end }}

{{/* The Secret with the ca.crt that clients trust. */}}
{{- define "sluice.trustSecret" -}}
{{ .Values.tls.secretName | default (printf "%s-secrets" (include "sluice.name" .)) }}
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

{{/* The pod spec's part that nodes and hooks share. */}}
{{- define "sluice.placement" -}}
{{ include "sluice.pod" . }}
securityContext: {{ toJson .Values.podSecurityContext }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}
