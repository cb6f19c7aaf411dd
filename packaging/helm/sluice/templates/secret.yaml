{{- if and .Values.secrets.create (not .Values.insecure) }}
# The volumes hold the verifiers of these passwords, so the Secret outlives the release too.
apiVersion: v1
kind: Secret
metadata:
  {{- include "sluice.metadata" (list . "-secrets") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
immutable: true
data:
  {{- with lookup "v1" "Secret" .Release.Namespace (printf "%s-secrets" (include "sluice.name" .)) }}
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
  client.properties: {{ printf `bootstrap.servers=%s:9092
security.protocol=SASL_SSL
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="%s";
ssl.truststore.type=PEM
ssl.truststore.location=ca.crt
` (include "sluice.service" .) $admin | b64enc }}
  {{- end }}
{{- end }}
