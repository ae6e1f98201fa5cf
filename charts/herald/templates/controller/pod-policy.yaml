{{- include "herald.restoreDefaults" . -}}
{{- if and (ne (include "herald.markDeadNodePods" .) "false") (include "herald.hasAdmissionPolicies" .) }}
{{- $name := printf "%s-%s-pod-status" .Release.Namespace (include "herald.controller.name" .) }}
# RBAC can only allow all changes of a pod's status. This policy limits the controller to one.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [pods/status]
  matchConditions:
    {{- include "herald.obeyCondition" (dict "root" . "component" "controller") | nindent 4 }}
  variables:
    - name: new
      expression: dyn(object)
    - name: old
      expression: dyn(oldObject)
  validations:
    - expression: >-
        [variables.new, variables.old].all(pod, pod.metadata.all(field,
          field == "managedFields" ||
          variables.new.metadata[?field] == variables.old.metadata[?field]))
      message: Herald's controller must not change the metadata of a pod.
      reason: Forbidden
    - expression: >-
        [variables.new, variables.old].all(pod, pod.status.all(field,
          field == "conditions" ||
          variables.new.status[?field] == variables.old.status[?field])) &&
        variables.new.status.?conditions.orValue([]).filter(each, each.type != "Ready") ==
        variables.old.status.?conditions.orValue([]).filter(each, each.type != "Ready")
      message: Herald's controller can change only the condition Ready of a pod.
      reason: Forbidden
    # The response to a patch contains the pod, so a dry run would read it without a trace.
    - expression: "!request.dryRun"
      message: Herald's controller must not send dry runs for pods.
      reason: Forbidden
    - expression: >-
        variables.old.status.?conditions.orValue([]).filter(each, each.type == "Ready")
          .map(each, each.status) == ["True"] &&
        variables.new.status.?conditions.orValue([]).filter(each, each.type == "Ready")
          .map(each, each.status) == ["False"]
      message: Herald's controller can change the condition Ready only from True to False.
      reason: Invalid
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.controller.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
