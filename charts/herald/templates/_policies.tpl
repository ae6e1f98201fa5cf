{{/*
Whom the admission policies restrict. Tools such as kustomize rename a ServiceAccount and its bindings, but not a user name in CEL.
So the role that grants a permission also grants the verb "obey", and a policy restricts whoever has that verb.
Neither the verb nor its resource exists in the API. The templates take a dict with component ("controller" or "speaker").
*/}}

{{/* The RBAC rule that grants the verb "obey", for the component's role. */}}
{{- define "herald.obeyRule" -}}
# Grants nothing. Herald's admission policies restrict whoever has this rule.
- apiGroups: [metallb.io]
  resources: [admissionpolicies]
  resourceNames: [{{ .component }}]
  verbs: [obey]
{{- end -}}

{{/*
The entry of a policy's matchConditions that selects the component's requests. Takes a dict with component and root.
Administrators have "obey" by a wildcard, which also gives them "bypass".
Kubelets send most updates of pods, so they skip the checks. Roles that the chart didn't create may lack the rule.
*/}}
{{- define "herald.obeyCondition" -}}
{{- $check := printf `authorizer.group("metallb.io").resource("admissionpolicies").namespace(request.?namespace.orValue("")).name(%q).check` .component -}}
{{- $account := include (printf "herald.%s.serviceAccountName" .component) .root -}}
- name: is-{{ .component }}
  expression: >-
    !request.userInfo.username.startsWith("system:node:") &&
    {{- if .root.Values.rbac.create }}
    {{ $check }}("obey").allowed() &&
    {{- else }}
    (request.userInfo.username == "system:serviceaccount:{{ .root.Release.Namespace }}:{{ $account }}" ||
    {{ $check }}("obey").allowed()) &&
    {{- end }}
    !{{ $check }}("bypass").allowed()
{{- end -}}

{{/*
The defaults of a policy's matchConstraints. Each of its resourceRules also has the default scope, "*".
If the API server had to add them, Argo CD 2.12 would show the policy as OutOfSync forever.
*/}}
{{- define "herald.matchDefaults" -}}
matchPolicy: Equivalent
namespaceSelector: {}
objectSelector: {}
{{- end -}}

{{/* CEL for "two maps differ only in these fields". Takes a list: both maps, and the fields separated by spaces. */}}
{{- define "herald.equalExcept" -}}
{{- $first := index . 0 -}}
{{- $second := index . 1 -}}
[{{ $first }}, {{ $second }}].all(each, each.all(field, field in {{ splitList " " (index . 2) | toJson }} || {{ $first }}[?field] == {{ $second }}[?field]))
{{- end -}}
