{{/* The annotations of a hook for (list EVENTS WEIGHT). One that failed stays, for its logs. */}}
{{- define "sluice.hook" -}}
annotations:
  helm.sh/hook: {{ first . }}
  helm.sh/hook-weight: {{ last . | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{/*
A hook Job that runs sluice commands in order, as the admin, against a host if it has one. Each step has a
name, args, and perhaps a volume that is mounted at /mnt.
*/}}
{{- define "sluice.job" -}}
{{- $ := .root }}
{{- $job := . }}
{{- $steps := .steps }}
{{- if and .host $.Values.tls.secretName }}
{{- $trust := list "kubernetes" "trust" "/run/sluice" (printf "--service=%s" (include "sluice.service" $)) }}
{{- $steps = prepend $steps (dict "name" "trust" "args" $trust) }}
{{- end }}
{{- $labels := set (include "sluice.releaseLabels" $ | fromYaml) "app.kubernetes.io/component" "hook" }}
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
      labels: {{ merge $labels (($.Values.hooks).podLabels | default dict) | toJson }}
      annotations: {{ ($.Values.hooks).podAnnotations | default dict | toJson }}
    spec:
      {{- include "sluice.placement" $ | nindent 6 }}
      serviceAccountName: {{ include "sluice.clusterName" $ }}-hooks
      restartPolicy: Never
      terminationGracePeriodSeconds: 1
      {{- range $i, $step := $steps }}
      {{- if eq (add1 $i) (len $steps) }}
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
          {{- if $job.host }}
          env:
            - {name: SLUICE_SERVER, value: "{{ $job.host }}:8484"}
            - {name: SLUICE_BOOTSTRAP_SERVER, value: "{{ $job.host }}:9092"}
            {{- if not $.Values.insecure }}
            - {name: SLUICE_COMMAND_CONFIG, value: {{ include "sluice.clientDir" $ }}/client.properties}
          workingDir: {{ include "sluice.clientDir" $ }}
            {{- end }}
          {{- end }}
          volumeMounts:
            - {name: run, mountPath: /run/sluice}
            - {name: secrets, mountPath: /etc/sluice, readOnly: true}
            {{- if .volume }}
            - {name: {{ .name }}, mountPath: /mnt, readOnly: true}
            {{- end }}
      {{- end }}
      volumes:
        - {name: run, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        {{- /* An insecure cluster has no Secrets, and Argo CD runs the drain before an install. Later hooks wait for them. */}}
        {{- $optional := or $.Values.insecure (hasPrefix "pre-" .events) }}
        - name: secrets
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: {{ include "sluice.clusterName" $ }}-secrets
                  optional: {{ $optional }}
                  items: [{key: client.properties, path: client.properties}, {key: ca.crt, path: cluster-ca.crt}]
              {{- include "sluice.trustSources" (list $ $optional) | nindent 14 }}
        {{- range .steps }}
        {{- if .volume }}
        - {{ merge (dict "name" .name) .volume | toJson }}
        {{- end }}
        {{- end }}
{{- end }}
