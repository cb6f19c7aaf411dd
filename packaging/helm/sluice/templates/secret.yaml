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
  {{- $ca := genCA (printf "sluice CA %s" (randAlphaNum 8)) 3650 }}
  {{- $admin := randAlphaNum 32 }}
  ca.crt: {{ b64enc $ca.Cert }}
  ca.key: {{ b64enc $ca.Key }}
  cluster.key: {{ randAlphaNum 48 | b64enc }}
  admin.password: {{ b64enc $admin }}
  prometheus.password: {{ randAlphaNum 32 | b64enc }}
  prometheus.username: {{ b64enc "prometheus" }}
  client.properties: {{ include "sluice.clientProperties" . | replace "{password}" $admin | b64enc }}
  {{- end }}
{{- end }}
