{{- $name := include "sluice.clusterName" . }}
{{- $domain := include "sluice.domain" . }}
{{- $secure := not .Values.insecure }}
{{- $rolling := eq (toString .Values.updateStrategy) "RollingUpdate" }}
{{- $external := .Values.external }}
{{- $hosts := printf "%s,%[1]s.%s,%[1]s.%[2]s.svc,%s" $name .Release.Namespace (include "sluice.service" .) }}

{{- $settings := dict "settings" "/run/sluice/sluice.yaml" "kafka" "internal=:9092" "http" ":8484" "cluster" ":6222" }}
{{- if .Values.podLogs.enabled }}
{{- $_ := set $settings "fleet" ":7422" }}
{{- end }}
{{- $_ := set $settings "cluster-advertise" (printf "$(POD).%s:6222" $domain) }}
{{- $routes := list }}
{{- /* Counting no more than three lets a larger cluster scale without a restart. */}}
{{- $seeds := min 3 .Values.replicas | int }}
{{- $_ = set $settings "bootstrap-expect" (toString $seeds) }}
{{- range until $seeds }}
{{- $routes = append $routes (printf "nats://%s-%d.%s:6222" $name . $domain) }}
{{- end }}
{{- $_ = set $settings "routes" (join "," $routes) }}
{{- $_ = set $settings "default-replication-factor" (min 3 .Values.replicas | int | toString | replace "2" "1") }}
{{- $configs := deepCopy .Values.brokerConfigs }}
{{- if $external.enabled }}
{{- $_ = set $settings "kafka" "internal=:9092,external=:9094" }}
{{- end }}
{{- if $secure }}
{{- $_ = set $configs "listener.security.protocol.map" "INTERNAL:SASL_SSL,EXTERNAL:SASL_SSL" }}
{{- $_ = merge $settings (dict "acls" "true" "http-tls" "true" "http-trust-owner" "false"
  "sasl-mechanisms" "SCRAM-SHA-256,SCRAM-SHA-512" "initial-users" "/run/sluice/initial-users" "tls-cert" "/run/sluice/node.pem"
  "cluster-cert" "/run/sluice/node.pem" "cluster-cert-key" "/run/sluice/node.pem" "cluster-ca" "/etc/sluice/cluster-ca.crt" "cluster-key" "/etc/sluice/cluster.key") }}
{{- if .Values.tls.secretName }}
{{- $_ = mergeOverwrite $settings (dict "tls-cert" "/etc/sluice/tls.crt" "tls-key" "/etc/sluice/tls.key") }}
{{- end }}
{{- else }}
{{- $_ = set $settings "insecure-public" "true" }}
{{- end }}
{{- if (.Values.metrics).strimzi }}
{{- $_ = set $settings "jmx-exporter-metrics" "true" }}
{{- end }}
{{- range $key, $value := .Values.settings }}
{{- $_ = set $settings $key (include "sluice.text" $value) }}
{{- end }}
{{- /* These lists keep the chart's own entries. */}}
{{- $_ = set $settings "http-hosts" (list $hosts (printf "$(POD).%s" $domain) (get $settings "http-hosts") | compact | join ",") }}
{{- if $secure }}
{{- $_ = set $settings "super-users" (list "User:admin" (get $settings "super-users") | compact | join ";") }}
{{- $_ = set $settings "http-readers" (list "User:prometheus" (get $settings "http-readers") | compact | join ";") }}
{{- end }}
{{- $pairs := list }}
{{- range $key, $value := $configs }}
{{- $text := include "sluice.text" $value }}
{{- $pairs = append $pairs (printf "%s=%s" $key (ternary (quote $text) (squote $text) (contains "'" $text))) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "sluice.metadata" (list . "") | nindent 2 }}
  annotations:
    sluice/replicas: {{ quote .Values.replicas }}
    sluice/storage: {{ quote .Values.storage.size }}
    {{- if $rolling }}
    sluice/records-drain: "true" # see disruption.yaml
    {{- end }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel # no node is ready before a quorum runs
  updateStrategy:
    {{- if $rolling }}
    type: RollingUpdate
    rollingUpdate: {partition: 0} # without it, Kubernetes recreates some deleted pods as they were
    {{- else }}
    type: OnDelete # see rollout.yaml
    rollingUpdate: null # removes the default that an earlier chart's StatefulSet got
    {{- end }}
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "sluice.nodeLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (include "sluice.nodeLabels" . | fromYaml) .Values.podLabels | toJson }}
      annotations: {{ merge (dict "kubectl.kubernetes.io/default-container" "sluice") .Values.podAnnotations | toJson }}
    spec:
      {{- include "sluice.placement" . | nindent 6 }}
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      topologySpreadConstraints:
        {{- range .Values.topologySpreadConstraints }}
        - {{ toJson . }}
        {{- else }}
        {{- range list (.Values.rackLabel | default "topology.kubernetes.io/zone") "kubernetes.io/hostname" | uniq }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "sluice.nodeLabels" $ | nindent 14 }}
        {{- end }}
        {{- end }}
      initContainers:
        # Only this container sees the CA's key and the service account's token.
        - name: prepare
          {{- include "sluice.container" . | nindent 10 }}
          args:
            - kubernetes
            - prepare
            - /run/sluice
            - --pod=$(POD)
            - --bootstrap-nodes=$(BOOTSTRAP_NODES)
            - --internal=$(POD).{{ $domain }}:9092
            {{- if and $external.enabled (eq $external.type "NodePort") }}
            - --external={{ include "sluice.externalHost" . }}:{{ $external.firstNodePort }}
            - --port-per-pod
            {{- else if $external.enabled }}
            - --external={{ $external.host }}:{{ $external.port }}
            {{- end }}
            {{- with .Values.rackLabel }}
            - --kubernetes-node=$(NODE)
            - --rack-label={{ . }}
            {{- end }}
            {{- if $secure }}
            - --ca=/etc/sluice/ca
            - --hosts={{ $hosts }}
            - --users=/etc/sluice/users
            {{- end }}
            {{- if .Values.tls.secretName }}
            - --tls=/etc/sluice
            - --service={{ include "sluice.service" . }}
            {{- end }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - {name: BOOTSTRAP_NODES, valueFrom: {configMapKeyRef: {name: {{ $name }}-bootstrap, key: nodes}}}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: run, mountPath: /run/sluice}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
            {{- if $secure }}
            - {name: setup, mountPath: /etc/sluice, readOnly: true}
            {{- end }}
      containers:
        - name: sluice
          {{- include "sluice.container" . | nindent 10 }}
          args:
            - serve
            {{- range $key, $value := $settings }}
            - {{ printf "--%s=%s" $key $value | quote }}
            {{- end }}
          env:
            {{- range .Values.extraEnv }}
            - {{ toJson . }}
            {{- end }}
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: SLUICE_DATA, value: /var/lib/sluice/data}
            - {name: SLUICE_KAFKA_ENV, value: "false"}
            - {name: SLUICE_BROKER_CONFIGS, value: {{ join " " $pairs | quote }}}
            # For kubectl exec.
            - {name: SLUICE_SERVER, value: /var/lib/sluice/data}
            - {name: SLUICE_BOOTSTRAP_SERVER, value: "$(POD).{{ $domain }}:9092"}
            {{- if $secure }}
            - {name: SLUICE_COMMAND_CONFIG, value: {{ include "sluice.clientDir" . }}/client.properties}
          workingDir: {{ include "sluice.clientDir" . }}
            {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: http, containerPort: 8484}
            - {name: cluster, containerPort: 6222}
            - {name: fleet, containerPort: 7422}
            {{- if $external.enabled }}
            - {name: external, containerPort: 9094}
            {{- end }}
          startupProbe: # opening a large store takes a while
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz/broker, port: http}
            periodSeconds: 3
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/sluice}
            - {name: run, mountPath: /run/sluice, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if $secure }}
            - {name: secrets, mountPath: /etc/sluice, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: run, emptyDir: {medium: Memory, sizeLimit: 1Mi}}
        - {name: tmp, emptyDir: {}}
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
              - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
        {{- if $secure }}
        - name: setup
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: {{ $name }}-secrets
                  items:
                    - {key: ca.crt, path: ca/ca.crt}
                    - {key: ca.key, path: ca/ca.key}
                    - {key: admin.password, path: users/admin}
                    - {key: prometheus.password, path: users/prometheus}
              {{- include "sluice.trustSources" (list . false) | nindent 14 }}
        - name: secrets
          projected:
            defaultMode: 288
            sources:
              - secret:
                  name: {{ $name }}-secrets
                  items:
                    - {key: ca.crt, path: cluster-ca.crt}
                    - {key: cluster.key, path: cluster.key}
                    - {key: client.properties, path: client.properties}
              {{- include "sluice.trustSources" (list . false) | nindent 14 }}
              {{- with .Values.tls.secretName }}
              - secret: {name: {{ quote . }}, items: [{key: tls.key, path: tls.key}]}
              {{- end }}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
