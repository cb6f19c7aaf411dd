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
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets/scale], resourceNames: [{{ include "sluice.clusterName" . }}]}
  validations:
    - expression: "!has(object.spec.replicas) || object.spec.replicas in [0, {{ .Values.replicas }}]"
      message: change the replicas of sluice with helm upgrade, which moves their data; kubectl may only stop and start all {{ .Values.replicas }}
---
# Nor do kubectl apply and helm --no-hooks wait for the drain. Diff tools use dry runs, which pass.
# So does a rollback to one of the first charts, whose hook drains without recording it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "sluice.globalName" . }}.drain
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets], resourceNames: [{{ include "sluice.clusterName" . }}]}
  validations:
    - expression: >-
        request.dryRun ||
        (object.spec.updateStrategy.type != "OnDelete" && !object.metadata.?annotations["sluice/records-drain"].hasValue()) ||
        object.spec.replicas == 0 || object.spec.replicas == oldObject.spec.replicas ||
        object.spec.replicas >= int(oldObject.metadata.?annotations["sluice/replicas"].orValue("0")) ||
        oldObject.metadata.?annotations["sluice/drained-to"].orValue("") == string(object.spec.replicas) + "@" + string(oldObject.metadata.generation)
      message: the surplus nodes of sluice are not drained; use helm upgrade with its hooks, or apply again when the Job {{ include "sluice.clusterName" . }}-drain has completed
{{- range $suffix := list "" ".drain" }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "sluice.globalName" $ }}{{ $suffix }}
spec:
  policyName: {{ include "sluice.globalName" $ }}{{ $suffix }}
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote $.Release.Namespace }}}
{{- end }}
{{- end }}
