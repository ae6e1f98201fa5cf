{{- include "herald.restoreDefaults" . -}}
{{- if .Values.controller.enabled }}
{{- $name := printf "%s-%s-token" .Release.Namespace (include "herald.controller.name" .) }}
# RBAC allows all changes of an object or none. This policy limits the controller to those that it needs.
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
        operations: [CREATE, UPDATE]
        scope: "*"
        resources: [services/status, secrets]
      - apiGroups: [admissionregistration.k8s.io]
        apiVersions: [v1]
        operations: [UPDATE]
        scope: "*"
        resources: [validatingwebhookconfigurations]
      - apiGroups: [apiextensions.k8s.io]
        apiVersions: [v1]
        operations: [UPDATE]
        scope: "*"
        resources: [customresourcedefinitions]
  matchConditions:
    {{- include "herald.obeyCondition" (dict "root" . "component" "controller") | nindent 4 }}
  variables:
    - name: resource
      expression: request.resource.resource
    - name: new
      expression: dyn(object)
    - name: old
      expression: 'oldObject == null ? dyn(object) : dyn(oldObject)'
    - name: newAnnotations
      expression: variables.new.metadata.?annotations.orValue({})
    - name: oldAnnotations
      expression: variables.old.metadata.?annotations.orValue({})
    - name: ownAnnotations
      expression: 'variables.resource == "services" ? ["metallb.io/ip-allocated-from-pool"] : []'
  validations:
    # With an owner that doesn't exist, the garbage collector deletes an object. Labels can turn off a Service's proxy.
    # A new Secret has no old metadata. Mutating webhooks may add labels and annotations to any Secret.
    - expression: >-
        variables.resource == "secrets" ||
        {{ include "herald.equalExcept" (list "variables.new.metadata" "variables.old.metadata" "managedFields generation annotations") }}
      message: Herald's controller must not change the metadata of this object.
      reason: Forbidden
    # A tenant can give a Service tens of thousands of annotations. Comparing those would slow down the API server.
    # The test for equality is much faster than the loop. A slow write loses each race against a tenant's constant edits.
    - expression: >-
        variables.resource == "secrets" || variables.resource == "services" && size(variables.oldAnnotations) > 1000 ||
        variables.newAnnotations == variables.oldAnnotations ||
        [variables.newAnnotations, variables.oldAnnotations].all(each, each.all(key,
          key in variables.ownAnnotations || variables.newAnnotations[?key] == variables.oldAnnotations[?key]))
      message: Herald's controller can change only the annotation ip-allocated-from-pool of a Service.
      reason: Forbidden
    # Kubernetes fills a Secret of another type with a ServiceAccount's token. Helm takes a Secret with this label for a release.
    - expression: >-
        variables.resource != "secrets" ||
        (oldObject != null || variables.new.type == "Opaque") &&
        variables.new.metadata.?labels.?owner.orValue("") != "helm" &&
        variables.new.metadata.?ownerReferences == variables.old.metadata.?ownerReferences
      message: Herald's controller can create only Secrets of type Opaque, and must not change their owners.
      reason: Forbidden
    # Other rules or another address would send it every Secret that is written in the cluster.
    - expression: >-
        variables.resource != "validatingwebhookconfigurations" ||
        size(variables.new.?webhooks.orValue([])) == size(variables.old.?webhooks.orValue([])) &&
        variables.new.?webhooks.orValue([]).all(after, variables.old.webhooks.exists(before,
          {{ include "herald.equalExcept" (list "after" "before" "clientConfig") }} &&
          {{ include "herald.equalExcept" (list "after.clientConfig" "before.clientConfig" "caBundle") }}))
      message: Herald's controller can change only the caBundle of a webhook.
      reason: Forbidden
    - expression: >-
        variables.resource != "customresourcedefinitions" ||
        {{ include "herald.equalExcept" (list "variables.new.spec" "variables.old.spec" "conversion") }} &&
        variables.new.spec.conversion.strategy == variables.old.spec.conversion.strategy &&
        ["service", "url"].all(field,
          variables.new.spec.conversion.?webhook.?clientConfig[?field] == variables.old.spec.conversion.?webhook.?clientConfig[?field]) &&
        variables.new.spec.conversion.?webhook.?conversionReviewVersions == variables.old.spec.conversion.?webhook.?conversionReviewVersions
      message: Herald's controller can change only the caBundle of a CRD's conversion webhook.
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
