apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "sluice.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "sluice.nodeLabels" . | nindent 6 }}
{{- if .Values.scaleGuard }}
---
# kubectl scale runs no hook, so it would stop nodes that hold replicas.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "sluice.globalName" . }}
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets/scale], resourceNames: [{{ include "sluice.name" . }}]}
  validations:
    - expression: "!has(object.spec.replicas) || object.spec.replicas in [0, {{ .Values.replicas }}]"
      message: change the replicas of sluice with helm upgrade, which moves their data; kubectl may only stop and start all {{ .Values.replicas }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "sluice.globalName" . }}
spec:
  policyName: {{ include "sluice.globalName" . }}
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}
{{- end }}
