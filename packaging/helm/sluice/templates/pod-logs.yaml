{{- if .Values.podLogs.enabled }}
{{- $name := include "sluice.clusterName" . }}
{{- $logs := .Values.podLogs }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "sluice.metadata" (list . "-pod-logs") | nindent 2 }}
data:
  topic.yaml: |
    version: 1
    topics:
      {{ quote $logs.topic }}:
        partitions: {{ $logs.partitions }}
        configs: {{ toJson $logs.topicConfigs }}
  agent.yaml: |
    version: 1
    agents:
      logs:
        placement: hosts role=pod-logs
        sources:
          pods:
            type: taildir
            format: container
            gzipFiles: read # what the kubelet rotated while this pod was down
            multilineMaxBytes: 900000 # a longer line goes in pieces, which the topic accepts
            {{- with $logs.multilinePresets }}
            multiline.preset: {{ toJson . }}
            {{- end }}
            channels: [buffer]
            interceptors:
              key: # keeps the lines of a container in one partition, and so in order
                type: expr
                headers: {key: 'join([headers.namespace ?? "", headers.pod ?? "", headers.container ?? ""], "/")'}
            filegroups:
              pods: {{ printf `/var/log/pods/%s/*/[0-9]+\.log(\.[0-9-]+(\.gz)?)?` $logs.pods | squote }}
        channels:
          buffer: {type: file, capacity: {{ int $logs.capacity }}}
        sinks:
          cluster:
            type: kafka
            channel: buffer
            flumeBatchSize: 1000
            allowTopicOverride: false
            timestampHeader: timestamp
            header: {namespace: namespace, pod: pod, container: container, stream: stream}
            kafka:
              bootstrap.servers: this-node:9092
              topic: {{ quote $logs.topic }}
              producer:
                acks: all
                compression.type: zstd
---
# A hook puts the join token here once the cluster runs. The agents wait for it.
apiVersion: v1
kind: Secret
metadata:
  {{- include "sluice.metadata" (list . "-pod-logs") | nindent 2 }}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "sluice.metadata" (list . "-pod-logs") | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "sluice.releaseLabels" . | nindent 6 }}
      app.kubernetes.io/component: pod-logs
  template:
    metadata:
      labels:
        {{- include "sluice.releaseLabels" . | nindent 8 }}
        app.kubernetes.io/component: pod-logs
    spec:
      {{- include "sluice.pod" . | nindent 6 }}
      automountServiceAccountToken: false
      securityContext: # only root may read the logs
        runAsUser: 0
        runAsGroup: 0
        seccompProfile: {type: RuntimeDefault}
      nodeSelector: {{ toJson $logs.nodeSelector }}
      tolerations: {{ toJson $logs.tolerations }}
      containers:
        # No readiness probe: helm --wait would wait for it before the hook that creates the token.
        - name: sluice
          {{- include "sluice.container" . | nindent 10 }}
          args:
            - agent
            - --join={{ include "sluice.service" . }}:7422
            - --token-file=/etc/sluice/token
            - --host-name=$(NODE)
            - --allow-read=/var/log/pods
            - --drain=10s
          env:
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: SLUICE_DATA, value: /var/lib/sluice/data}
            - {name: SLUICE_SERVER, value: /var/lib/sluice/data}
          resources: {{ toJson $logs.resources }}
          volumeMounts:
            - {name: token, mountPath: /etc/sluice, readOnly: true}
            - {name: state, mountPath: /var/lib/sluice}
            {{- range $i, $path := prepend $logs.extraHostPaths "/var/log/pods" }}
            - {name: logs-{{ $i }}, mountPath: {{ quote $path }}, readOnly: true}
            {{- end }}
      volumes:
        - name: token
          secret: {secretName: {{ $name }}-pod-logs, defaultMode: 256} # 0400
        - name: state # credentials, positions and unsent lines outlive the pod
          hostPath: {path: /var/lib/sluice-pod-logs/{{ include "sluice.globalName" . }}, type: DirectoryOrCreate}
        {{- range $i, $path := prepend $logs.extraHostPaths "/var/log/pods" }}
        - name: logs-{{ $i }}
          hostPath: {path: {{ quote $path }}, type: Directory}
        {{- end }}
{{- end }}
