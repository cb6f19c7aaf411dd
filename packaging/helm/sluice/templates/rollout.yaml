{{- $name := include "sluice.clusterName" . }}
{{- $labels := set (include "sluice.releaseLabels" . | fromYaml) "app.kubernetes.io/component" "rollout" }}
{{- $annotations := dict "checksum/statefulset" (include (print .Template.BasePath "/statefulset.yaml") . | sha256sum) }}
{{- $pods := list }}
{{- range until (int .Values.replicas) }}
{{- $pods = append $pods (printf "%s-%d" $name .) }}
{{- end }}
# Replaces outdated pods. The StatefulSet's own RollingUpdate would take one while another is down.
# If the values ask for that strategy, this only replaces the pods that are down.
# Each change of the StatefulSet starts a new pod, which is ready when all nodes are updated and ready.
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "sluice.metadata" (list . "-rollout") | nindent 2 }}
spec:
  replicas: 1
  progressDeadlineSeconds: 86400
  selector:
    matchLabels: {{ toJson $labels }}
  template:
    metadata:
      labels: {{ merge dict $labels ((.Values.rollout).podLabels | default dict) | toJson }}
      annotations: {{ merge $annotations ((.Values.rollout).podAnnotations | default dict) | toJson }}
    spec:
      {{- include "sluice.placement" . | nindent 6 }}
      serviceAccountName: {{ $name }}-rollout
      terminationGracePeriodSeconds: 1
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      containers:
        - name: rollout
          {{- include "sluice.container" . | nindent 10 }}
          args: [kubernetes, rollout, {{ quote $name }}]
          readinessProbe:
            httpGet: {path: /readyz, port: 8484}
            initialDelaySeconds: 5 # Helm applies the StatefulSet after the Deployment
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 256Mi}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "sluice.metadata" (list . "-rollout") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "sluice.metadata" (list . "-rollout") | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "sluice.metadata" (list . "-rollout") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-rollout}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-rollout, namespace: {{ .Release.Namespace }}}
