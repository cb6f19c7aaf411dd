apiVersion: v1
kind: Service
metadata:
  {{- include "sluice.metadata" (list . "") | nindent 2 }}
spec:
  selector:
    {{- include "sluice.nodeLabels" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 8484}
    - {name: fleet, port: 7422}
    {{- range .Values.extraPorts }}
    - {{ toJson . }}
    {{- end }}
---
# The pods' names. Nodes must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "sluice.metadata" (list . "-nodes") | nindent 2 }}
    app.kubernetes.io/component: node
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "sluice.nodeLabels" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092}
    - {name: http, port: 8484}
    - {name: cluster, port: 6222}
{{- $external := .Values.external }}
{{- range $ordinal := until (ternary (int .Values.replicas) 0 $external.enabled) }}
{{- $pod := printf "%s-%d" (include "sluice.clusterName" $) $ordinal }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "sluice.metadata" (list $ (printf "-%d-external" $ordinal)) | nindent 2 }}
  {{- $annotations := deepCopy $external.annotations }}
  {{- if contains "$(POD)" $external.host }}
  {{- $annotations = merge $annotations (dict "external-dns.alpha.kubernetes.io/hostname" $external.host) }}
  {{- end }}
  annotations: {{ toJson $annotations | replace "$(POD)" $pod }}
spec:
  type: {{ $external.type }}
  {{- with $external.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  publishNotReadyAddresses: true # a node leads partitions before it is ready, and while it stops
  selector:
    {{- include "sluice.nodeLabels" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - name: kafka
      port: {{ $external.port }}
      targetPort: external
      {{- if eq $external.type "NodePort" }}
      nodePort: {{ add $external.firstNodePort $ordinal }}
      {{- end }}
{{- end }}
