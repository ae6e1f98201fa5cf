{{- include "herald.restoreDefaults" . -}}
{{- if include "herald.marksPods" . }}
{{- $name := printf "%s-%s-pod-status" .Release.Namespace (include "herald.controller.name" .) }}
# RBAC can only allow all changes of a pod's status. This policy limits the controller to setting and removing its mark.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.controller.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    {{- include "herald.matchDefaults" . | nindent 4 }}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        scope: "*"
        resources: [pods/status]
  matchConditions:
    {{- include "herald.obeyCondition" (dict "root" . "component" "controller") | nindent 4 }}
  variables:
    - name: new
      expression: dyn(object)
    - name: old
      expression: dyn(oldObject)
    # The condition Ready after and before the change, as "True", or as "False" with its reason.
    - name: ready
      expression: >-
        [variables.new, variables.old].map(pod,
          pod.status.?conditions.orValue([]).filter(each, each.type == "Ready")
            .map(each, each.status == "True" ? "True" : each.status + " " + each.?reason.orValue("")))
    - name: marks
      expression: variables.ready == [["False NodeDown"], ["True"]]
    - name: unmarks
      expression: variables.ready == [["True"], ["False NodeDown"]]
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
    - expression: variables.marks || variables.unmarks
      message: Herald's controller can only mark a ready pod with the reason NodeDown, and take that mark back.
      reason: Forbidden
    - expression: >-
        !variables.unmarks || !has(variables.old.metadata.deletionTimestamp) &&
        (["ContainersReady"] + variables.old.spec.?readinessGates.orValue([]).map(gate, gate.conditionType)).all(name,
          variables.old.status.conditions.exists(each, each.type == name && each.status == "True"))
      message: Herald's controller must not make a pod ready that terminates, or whose containers or readiness gates aren't ready.
      reason: Forbidden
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
