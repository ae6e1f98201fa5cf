{{- include "herald.restoreDefaults" . -}}
{{- /*
The checks of users' resources that MetalLB's CRDs lack. A CRD refuses with the status 422, which Flux with force and
"kubectl apply --force" take for an immutable field, so they delete the object. A policy can refuse with 403.
It doesn't depend on crds.enabled, because the CRDs that users apply themselves lack these checks too.
*/}}
{{- $name := printf "%s-%s-resources" .Release.Namespace (include "herald.fullname" .) }}
{{- /* Go's format of a duration, with so few digits that the sum can't overflow. */}}
{{- $number := "(0*[0-9]{1,%d}([.][0-9]*)?|[.][0-9]+)" }}
{{- $duration := printf "^[+-]?(0|(%s[hms]|%s[mnuµ]s){1,9})$" (printf $number 5) (printf $number 12) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
spec:
  # With Fail, an error in an expression would refuse with 422.
  failurePolicy: Ignore
  matchConstraints:
    {{- include "herald.matchDefaults" . | nindent 4 }}
    resourceRules:
      - apiGroups: [metallb.io]
        apiVersions: ["*"]
        operations: [CREATE, UPDATE]
        scope: "*"
        resources: [bgpadvertisements, bgppeers, ipaddresspools]
  variables:
    - name: spec
      expression: dyn(object).?spec.orValue({})
    - name: oldSpec
      expression: 'oldObject == null ? {} : dyn(oldObject).?spec.orValue({})'
    # The fields that the request adds, changes, or removes. Only those are checked, so that an object
    # that was stored with a mistake can still get a label, or lose its finalizer.
    - name: changed
      expression: >-
        variables.spec.filter(field, variables.spec[?field] != variables.oldSpec[?field]) +
        variables.oldSpec.filter(field, !(field in variables.spec))
    - name: isPeer
      expression: request.resource.resource == "bgppeers"
    - name: isNewPeer
      expression: variables.isPeer && oldObject == null
  validations:
    - expression: '!("addresses" in variables.changed) || size(variables.spec.addresses) > 0'
      reason: Forbidden
      message: spec.addresses must have at least 1 item. Add a range, for example 192.168.1.240-192.168.1.250
    {{- range list (list "aggregationLength" 1 32) (list "aggregationLengthV6" 0 128) (list "localPref" 0 4294967295) }}
    {{- $field := index . 0 }}
    - expression: >-
        !({{ quote $field }} in variables.changed) || !has(variables.spec.{{ $field }}) ||
        (variables.spec.{{ $field }} >= {{ index . 1 }} && variables.spec.{{ $field }} <= {{ index . 2 }})
      reason: Forbidden
      message: spec.{{ $field }} must be from {{ index . 1 }} to {{ index . 2 }}
    {{- end }}
    - expression: '!(variables.isNewPeer || "myASN" in variables.changed) || variables.spec.?myASN.orValue(0) != 0'
      reason: Forbidden
      message: spec.myASN must not be 0 or missing
    - expression: >-
        !(variables.isNewPeer || "peerASN" in variables.changed || "dynamicASN" in variables.changed) ||
        (variables.spec.?peerASN.orValue(0) != 0) != has(variables.spec.dynamicASN)
      reason: Forbidden
      message: exactly one of peerASN and dynamicASN must be set
    - expression: >-
        !(variables.isNewPeer || "peerAddress" in variables.changed || "interface" in variables.changed) ||
        (variables.spec.?peerAddress.orValue("") != "") != (variables.spec.?interface.orValue("") != "")
      reason: Forbidden
      message: exactly one of peerAddress and interface must be set
    - expression: >-
        !variables.changed.exists(field, field in ["ebgpMultiHop", "myASN", "peerASN"]) ||
        !variables.spec.?ebgpMultiHop.orValue(false) || variables.spec.?peerASN != variables.spec.?myASN
      reason: Forbidden
      message: "ebgpMultiHop is for external peers: peerASN equals myASN"
    - expression: >-
        !("password" in variables.changed || "passwordSecret" in variables.changed) ||
        variables.spec.?password.orValue("") == "" || variables.spec.?passwordSecret.?name.orValue("") == ""
      reason: Forbidden
      message: password and passwordSecret exclude each other
    - expression: >-
        !("holdTime" in variables.changed) || !has(variables.spec.holdTime) ||
        (variables.spec.holdTime.matches({{ quote $duration }}) &&
        [duration(variables.spec.holdTime)].all(time, time == duration("0s") || (time >= duration("3s") && time < duration("65536s"))))
      reason: Forbidden
      message: spec.holdTime must be a duration from 3s to 65535s, such as 90s, or 0s for the default
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
