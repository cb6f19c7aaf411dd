{{- if .Values.serviceMonitor.enabled }}
{{- $name := include "sluice.clusterName" . }}
{{- $ca := dict "name" (.Values.tls.secretName | default (printf "%s-secrets" $name)) "key" "ca.crt" }}
{{- $own := and .Values.tls.secretName (lookup "v1" "Secret" .Release.Namespace .Values.tls.secretName) }}
{{- /* A template cannot read the names in a certificate. Without ca.crt, one for an external listener is taken to be public. */}}
{{- if and $own (not (dig "data" "ca.crt" "" $own)) }}
{{- $ca = merge (ternary (dict "name" (printf "%s-secrets" $name)) (dict "key" "tls.crt") .Values.external.enabled) $ca }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{ merge (include "sluice.releaseLabels" . | fromYaml) .Values.serviceMonitor.labels | toJson }}
spec:
  selector:
    matchLabels:
      {{- include "sluice.nodeLabels" . | nindent 6 }}
  endpoints:
    - port: http
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if (.Values.metrics).strimzi }}
      # What Strimzi's dashboard selects by. As labels of the pods, they would be seen by Strimzi's operator.
      relabelings:
        - {action: replace, targetLabel: strimzi_io_kind, replacement: Kafka}
        - {action: replace, targetLabel: strimzi_io_cluster, replacement: {{ quote $name }}}
        - {action: replace, targetLabel: strimzi_io_name, replacement: {{ $name }}-kafka}
        - {action: replace, targetLabel: kubernetes_pod_name, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- end }}
      {{- if not .Values.insecure }}
      scheme: https
      basicAuth:
        username: {name: {{ $name }}-secrets, key: prometheus.username}
        password: {name: {{ $name }}-secrets, key: prometheus.password}
      tlsConfig:
        serverName: {{ include "sluice.service" . }}
        ca:
          secret: {{ merge dict (.Values.serviceMonitor.caSecret | default dict) $ca | toJson }}
      {{- end }}
{{- end }}
