{{- include "herald.restoreDefaults" . -}}
{{- /*
All speakers share one ServiceAccount, so RBAC can't tell them apart. But a pod's token names its node.
If the controller has the same ServiceAccount, the policy would reject its ConfigurationState.
*/}}
{{- $account := include "herald.speaker.serviceAccountName" . }}
{{- $isShared := and .Values.controller.enabled (eq $account (include "herald.controller.serviceAccountName" .)) }}
{{- if and .Values.rbac.create .Values.speaker.enabled (not $isShared) }}
{{- $name := printf "%s-%s-own-node" .Release.Namespace (include "herald.speaker.name" .) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.speaker.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    {{- include "herald.matchDefaults" . | nindent 4 }}
    resourceRules:
      # Without DELETE, because speakers delete the reports of nodes that are down.
      - apiGroups: [metallb.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        scope: "*"
        resources:
          - speakerstatuses
          - configurationstates
          - configurationstates/status
          - servicel2statuses
          - servicel2statuses/status
          - servicebgpstatuses
          - servicebgpstatuses/status
          - bgpsessionstates
          - bgpsessionstates/status
  matchConditions:
    {{- include "herald.obeyCondition" (dict "root" . "component" "speaker") | nindent 4 }}
  variables:
    - name: node
      expression: request.userInfo.?extra[?"authentication.kubernetes.io/node-name"].orValue([""])[0]
    - name: resource
      expression: request.resource.resource
    # The object after the request, and before it.
    - name: versions
      expression: 'oldObject == null ? [dyn(object)] : [dyn(object), dyn(oldObject)]'
    - name: status
      expression: variables.versions[0].?status.orValue({})
    - name: oldStatus
      expression: 'oldObject == null ? {} : variables.versions[1].?status.orValue({})'
    # A label has at most 63 characters, so it contains only the start of a longer name.
    - name: hasOwnLabel
      expression: >-
        variables.versions.map(each, each.metadata.?labels["metallb.io/node"].orValue("")).all(label,
          size(variables.node) <= 63 ? label == variables.node : label.startsWith(variables.node.substring(0, 54)))
    - name: isOwn
      expression: >-
        variables.resource == "speakerstatuses" ? object.metadata.name == variables.node :
        variables.resource == "configurationstates" ? object.metadata.name == "speaker-" + variables.node :
        variables.hasOwnLabel && variables.status.?node.orValue(variables.node) == variables.node
    # The speaker that tests a Service writes the result into the leader's ServiceL2Status.
    - name: changesOnlyTest
      expression: >-
        variables.resource == "servicel2statuses" && request.?subResource.orValue("") == "status" &&
        [variables.status, variables.oldStatus].all(each, each.all(field,
          field == "test" || variables.status[?field] == variables.oldStatus[?field]))
  validations:
    - expression: variables.node != ""
      reason: Forbidden
      message: This token names no node, so it can't write a speaker's reports. Use the token of a speaker's pod.
    - expression: variables.isOwn || variables.changesOnlyTest
      reason: Forbidden
      messageExpression: '"The speaker on node " + variables.node + " can write only the reports of that node."'
    - expression: >-
        !has(variables.status.test) || variables.status.?test == variables.oldStatus.?test ||
        variables.status.test.?from.orValue("") == variables.node
      reason: Forbidden
      messageExpression: '"The speaker on node " + variables.node + " can report only its own connection tests."'
    # Nobody could delete such a report, even if it has taken the name of another node's.
    - expression: >-
        object.metadata.?finalizers.orValue([]).all(each,
          oldObject != null && each in oldObject.metadata.?finalizers.orValue([]))
      reason: Forbidden
      messageExpression: '"The speaker on node " + variables.node + " cannot add a finalizer."'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.speaker.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
