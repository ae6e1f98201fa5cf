{{- include "herald.restoreDefaults" . -}}
{{- if include "herald.marksPods" . }}
{{- $name := printf "%s-%s-endpoint-readiness" .Release.Namespace (include "herald.controller.name" .) }}
# Whoever can change an EndpointSlice can redirect traffic. This policy limits the controller to the readiness of endpoints.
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
      # A patch can create an object, too.
      - apiGroups: [discovery.k8s.io]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        scope: "*"
        resources: [endpointslices]
  matchConditions:
    {{- include "herald.obeyCondition" (dict "root" . "component" "controller") | nindent 4 }}
  variables:
    - name: new
      expression: dyn(object)
    - name: old
      expression: dyn(oldObject)
    # The endpoints after and before the change, without what may change. Nothing of a terminating endpoint may.
    - name: endpoints
      expression: >-
        [variables.new, variables.old].map(slice,
          (has(slice.endpoints) && slice.endpoints != null ? slice.endpoints : []).map(each, [
            dyn(each.addresses), dyn(each.?hostname), dyn(each.?nodeName), dyn(each.?zone), dyn(each.?targetRef),
            dyn(each.?hints), dyn(each.?deprecatedTopology), dyn(each.?conditions.?terminating),
            each.?conditions.?terminating.orValue(false) ? dyn(each.conditions) : dyn(false)]))
  validations:
    - expression: >-
        oldObject != null &&
        variables.old.metadata.?labels["endpointslice.kubernetes.io/managed-by"].orValue("") == "endpointslice-controller.k8s.io"
      message: Herald's controller can change only the EndpointSlices that Kubernetes manages.
      reason: Forbidden
    - expression: >-
        [variables.new, variables.old].all(slice,
          slice.all(field, field in ["metadata", "endpoints"] || variables.new[?field] == variables.old[?field]) &&
          slice.metadata.all(field, field in ["managedFields", "generation"] ||
            variables.new.metadata[?field] == variables.old.metadata[?field])) &&
        variables.endpoints[0] == variables.endpoints[1]
      message: Herald's controller can change only the conditions ready and serving of an endpoint that doesn't terminate.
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
