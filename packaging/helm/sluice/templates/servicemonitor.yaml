{{- if .Values.serviceMonitor.enabled }}
{{- $name := include "sluice.name" . }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ merge (include "sluice.labels" . | fromYaml) .Values.serviceMonitor.labels | toJson }}
spec:
  selector:
    matchLabels:
      {{- include "sluice.nodeLabels" . | nindent 6 }}
  endpoints:
    - port: http
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if not .Values.insecure }}
      scheme: https
      basicAuth:
        username: {name: {{ $name }}-secrets, key: prometheus.username}
        password: {name: {{ $name }}-secrets, key: prometheus.password}
      tlsConfig:
        serverName: {{ include "sluice.service" . }}
        ca:
          secret: {name: {{ include "sluice.trustSecret" . }}, key: ca.crt}
      {{- end }}
{{- end }}
