{{- $name := include "sluice.clusterName" . }}
{{- $before := "pre-upgrade,pre-rollback" }}
{{- $after := "post-install,post-upgrade,post-rollback" }}
{{- $replicas := printf "--replicas=%d" (int .Values.replicas) }}

{{- $steps := list (dict "name" "settle" "args" (list "kubernetes" "settle" $name $replicas)) }}
{{- with .Values.users.secretName }}
{{- $steps = append $steps (dict "name" "users" "args" (list "kubernetes" "users" "/mnt" "--reserved=admin,pod-logs,prometheus") "volume" (dict "secret" (dict "secretName" . "defaultMode" 288))) }}
{{- end }}
{{- $acls := .Values.users.acls }}
{{- if not .Values.insecure }}
{{- $acls = append $acls "prometheus describe --topic * --group *" }}
{{- end }}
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

{{- $preflight := list "kubernetes" "preflight" $name $replicas (printf "--release=%s" .Release.Name)
  (printf "--app=%s" (include "sluice.appName" .)) (printf "--bootstrap-nodes=%s" (include "sluice.bootstrapNodes" .)) (printf "--insecure=%t" (not (empty .Values.insecure))) }}
{{- if eq (toString .Values.updateStrategy) "RollingUpdate" }}
{{- $preflight = append $preflight "--rolling-update" }}
{{- end }}
{{- include "sluice.generateCA" . }}
{{- with .newCA }}
{{- $preflight = append $preflight (printf "--ca-checksum=%s" (sha256sum .Cert)) }}
{{- end }}
{{- $secretsByHook := and (eq (toString .Values.secrets.create) "hook") (not .Values.insecure) }}

{{- $events := list (printf "%s%s,%s" (ternary "pre-install," "" $secretsByHook) $before $after) 0 }}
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
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get, patch]}
  - {apiGroups: [apps], resources: [statefulsets], verbs: [list]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-bootstrap], verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: [{{ $name }}-0, {{ $name }}-{{ .Values.replicas }}], verbs: [get]}
  {{- if $secretsByHook }}
  - {apiGroups: [""], resources: [secrets], verbs: [create]} # Kubernetes cannot limit this verb to a name
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ $name }}-secrets], verbs: [patch]}
  {{- end }}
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
{{- if $secretsByHook }}
{{- $args := list "kubernetes" "secrets" (printf "%s-secrets" $name) (include "sluice.clientProperties" .) }}
---
{{- include "sluice.job" (dict "root" . "name" "secrets" "events" "pre-install" "steps" (list (dict "name" "secrets" "args" $args))) }}
{{- end }}
---
# It asks the first pod: a node that leaves stops following the metadata.
{{- include "sluice.job" (dict "root" . "name" "drain" "events" $before "host" (printf "%s-0.%s" $name (include "sluice.domain" .))
  "steps" (list (dict "name" "preflight" "args" $preflight) (dict "name" "drain" "args" (list "kubernetes" "drain" $name $replicas "--record")))) }}
---
{{- include "sluice.job" (dict "root" . "name" "apply" "events" $after "host" (include "sluice.service" .) "steps" $steps) }}
