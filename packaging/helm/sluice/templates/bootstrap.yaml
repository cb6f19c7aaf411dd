# What the volumes were made with. It outlives the release, as they do.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "sluice.metadata" (list . "-bootstrap") | nindent 2 }}
  {{- include "sluice.keep" . | nindent 2 }}
immutable: true
data:
  nodes: {{ include "sluice.bootstrapNodes" . | quote }}
  insecure: {{ quote .Values.insecure }}
