{{/* The annotations of a hook for (list EVENTS WEIGHT). One that failed stays, for its logs. */}}
{{- define "sluice.hook" -}}
annotations:
  helm.sh/hook: {{ first . }}
  helm.sh/hook-weight: {{ last . | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{/*
A hook Job that runs sluice commands in order, as the admin, against a host. Each step has a
name, args, and perhaps a volume that is mounted at /mnt.
*/}}
{{- define "sluice.job" -}}
{{- $ := .root }}
{{- $job := . }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "sluice.metadata" (list $ (printf "-%s" .name)) | nindent 2 }}
  {{- include "sluice.hook" (list .events 1) | nindent 2 }}
spec:
  backoffLimit: 0 # a late retry could undo a newer release
  activeDeadlineSeconds: 86400
  template:
    metadata:
      labels:
        {{- include "sluice.labels" $ | nindent 8 }}
        app.kubernetes.io/component: hook
    spec:
      {{- include "sluice.placement" $ | nindent 6 }}
      serviceAccountName: {{ include "sluice.name" $ }}-hooks
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      {{- range $i, $step := .steps }}
      {{- if eq (add1 $i) (len $job.steps) }}
      containers:
      {{- else if eq $i 0 }}
      initContainers:
      {{- end }}
        - name: {{ .name }}
          {{- include "sluice.container" $ | nindent 10 }}
          args: {{ toJson .args }}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 256Mi}
          env:
            - {name: SLUICE_SERVER, value: "{{ $job.host }}:8484"}
            - {name: SLUICE_BOOTSTRAP_SERVER, value: "{{ $job.host }}:9092"}
            {{- if not $.Values.insecure }}
            - {name: SLUICE_COMMAND_CONFIG, value: /etc/sluice/client.properties}
          workingDir: /etc/sluice
            {{- end }}
          volumeMounts:
            - {name: secrets, mountPath: /etc/sluice, readOnly: true}
            {{- if .volume }}
            - {name: {{ .name }}, mountPath: /mnt, readOnly: true}
            {{- end }}
      {{- end }}
      volumes:
        - name: secrets # optional: an insecure cluster has none, and Argo CD runs the drain before an install
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret: {name: {{ include "sluice.name" $ }}-secrets, optional: true, items: [{key: client.properties, path: client.properties}]}
              - secret: {name: {{ include "sluice.trustSecret" $ }}, optional: true, items: [{key: ca.crt, path: ca.crt}]}
        {{- range .steps }}
        {{- if .volume }}
        - {{ merge (dict "name" .name) .volume | toJson }}
        {{- end }}
        {{- end }}
{{- end }}
