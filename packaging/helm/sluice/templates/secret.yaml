{{- if and (eq (toString .Values.secrets.create) "true") (not .Values.insecure) }}
# The volumes hold the verifiers of these passwords, so the Secret outlives the release too.
apiVersion: v1
kind: Secret
metadata:
  {{- include "sluice.metadata" (list . "-secrets") | nindent 2 }}
  {{- include "sluice.keep" . | nindent 2 }}
immutable: true
data:
  {{- with lookup "v1" "Secret" .Release.Namespace (printf "%s-secrets" (include "sluice.clusterName" .)) }}
  {{- toYaml .data | nindent 2 }}
  {{- else }}
  {{- $name := include "sluice.clusterName" . }}
  {{- if eq "false" (dig "data" "insecure" "" (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-bootstrap" $name))) }}
  {{- fail (printf "the Secret %s-secrets is missing, and new keys and passwords would not fit the volumes; restore it, or to start empty, delete the volumes and the ConfigMap %[1]s-bootstrap" $name) }}
  {{- end }}
  {{- include "sluice.generateCA" . }}
  {{- $admin := randAlphaNum 32 }}
  # New in each rendering. To apply the output of helm template more than once, set secrets.create: hook.
  ca.crt: {{ b64enc .newCA.Cert }}
  ca.key: {{ b64enc .newCA.Key }}
  cluster.key: {{ randAlphaNum 48 | b64enc }}
  admin.password: {{ b64enc $admin }}
  prometheus.password: {{ randAlphaNum 32 | b64enc }}
  prometheus.username: {{ b64enc "prometheus" }}
  client.properties: {{ include "sluice.clientProperties" . | replace "{password}" $admin | b64enc }}
  {{- end }}
{{- end }}
