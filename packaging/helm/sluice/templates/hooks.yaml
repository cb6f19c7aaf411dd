{{- $name := include "sluice.name" . }}
{{- $before := "pre-upgrade,pre-rollback" }}
{{- $after := "post-install,post-upgrade,post-rollback" }}
{{- $replicas := printf "--replicas=%d" (int .Values.replicas) }}

{{- $steps := list (dict "name" "settle" "args" (list "kubernetes" "settle" $name $replicas)) }}
{{- with .Values.users.secretName }}
{{- $steps = append $steps (dict "name" "users" "args" (list "kubernetes" "users" "/mnt" "--reserved=admin,pod-logs,prometheus") "volume" (dict "secret" (dict "secretName" . "defaultMode" 288))) }}
{{- end }}
{{- $acls := .Values.users.acls }}
{{- if .Values.podLogs.enabled }}
{{- $steps = append $steps (dict "name" "pod-logs" "args" (list "deploy" "--as=pod-logs-topic" "/mnt/topic.yaml") "volume" (dict "configMap" (dict "name" (printf "%s-pod-logs" $name)))) }}
{{- if not .Values.insecure }}
{{- $acls = append $acls (printf "pod-logs write --topic %s" .Values.podLogs.topic) }}
{{- end }}
{{- end }}
{{- range $i, $acl := $acls }}
{{- $steps = append $steps (dict "name" (printf "acl-%d" $i) "args" (concat (list "acl" "allow") (regexSplit "\\s+" (trim $acl) -1))) }}
{{- end }}
{{- if .Values.podLogs.enabled }}
{{- $logs := printf "%s-pod-logs" $name }}
{{- $steps = append $steps (dict "name" "pod-logs-token" "args" (list "kubernetes" "token" $logs "pod-logs")) }}
{{- $steps = append $steps (dict "name" "pod-logs-agent" "args" (list "deploy" "--as=pod-logs" "--rollout=1,100%" "--timeout=3m" "/mnt/agent.yaml") "volume" (dict "configMap" (dict "name" $logs))) }}
{{- end }}
{{- range $i, $topology := .Values.topologies }}
{{- $steps = append $steps (dict "name" (printf "topology-%d" $i) "args" (list "deploy" (printf "--as=%s" $topology) "--timeout=3m" "/mnt") "volume" (dict "configMap" (dict "name" $topology))) }}
{{- end }}

{{- $events := list (printf "%s,%s" $before $after) 0 }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "sluice.metadata" (list . "-hooks") | nindent 2 }}
  {{- include "sluice.hook" $events | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "sluice.metadata" (list . "-hooks") | nindent 2 }}
  {{- include "sluice.hook" $events | nindent 2 }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ $name }}-pod-logs], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "sluice.metadata" (list . "-hooks") | nindent 2 }}
  {{- include "sluice.hook" $events | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-hooks}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-hooks, namespace: {{ .Release.Namespace }}}
---
# It asks the first pod: a node that leaves stops following the metadata.
{{- include "sluice.job" (dict "root" . "name" "drain" "events" $before "host" (printf "%s-0.%s" $name (include "sluice.domain" .))
  "steps" (list (dict "name" "drain" "args" (list "kubernetes" "drain" $name $replicas)))) }}
---
{{- include "sluice.job" (dict "root" . "name" "apply" "events" $after "host" (include "sluice.service" .) "steps" $steps) }}
