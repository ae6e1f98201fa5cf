{{/*
Helm removes a value that is null, together with its defaults. That happens when everything in a section is commented out.
This puts the defaults back into .Values. Every template begins with it, because Helm promises no order of templates.
*/}}
{{- define "herald.restoreDefaults" -}}
{{- include "herald.restoreSection" (dict "values" .Values "defaults" (.Files.Get "defaults.json" | fromJson)) -}}
{{- end -}}

{{/*
Puts the defaults of one section back, recursively. Takes a dict with values and defaults.
For lists, and for what the chart copies into objects, null is the way to remove a default. So those defaults come back only
with their whole section. The excluded interfaces always come back, because "helm upgrade --reuse-values" from MetalLB lacks them.
*/}}
{{- define "herald.restoreSection" -}}
{{- $removable := list "labels" "priorityClassName" "securityContext" "strategy" "tlsConfig" "updateStrategy" -}}
{{- range $name, $default := .defaults -}}
{{- if not (or (has $name $removable) (and (kindIs "slice" $default) (ne $name "interfaces"))) -}}
{{- $value := index $.values $name -}}
{{- if kindIs "invalid" $value -}}
{{- $_ := set $.values $name $default -}}
{{- else if and (kindIs "map" $value) (kindIs "map" $default) -}}
{{- include "herald.restoreSection" (dict "values" $value "defaults" $default) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
