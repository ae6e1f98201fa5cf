{{/* CPU and memory of the containers. */}}

{{/*
A container's resources. Takes a dict with values (the component's) and requests (the defaults).
A default applies only if the user set neither a request nor a limit, so it never exceeds a limit.
*/}}
{{- define "herald.resources" -}}
{{- $resources := .values.resources | default dict | deepCopy -}}
{{- /* Helm can pass on a limit or a request that is null, which Kubernetes would take for 0. */ -}}
{{- range $quantities := list $resources.limits $resources.requests -}}
{{- range $name, $quantity := $quantities -}}
{{- if kindIs "invalid" $quantity }}{{ $_ := unset $quantities $name }}{{ end -}}
{{- end -}}
{{- end -}}
{{- $requests := $resources.requests | default dict -}}
{{- range $name, $default := .requests -}}
{{- if not (or (hasKey $requests $name) (hasKey ($resources.limits | default dict) $name)) -}}
{{- $_ := set $requests $name $default -}}
{{- end -}}
{{- end -}}
{{- if $requests }}{{ $_ := set $resources "requests" $requests }}{{ end -}}
{{- toYaml $resources -}}
{{- end -}}

{{/* A Kubernetes quantity as a plain number: 0.1 for "100m", and 1024 for "1Ki". */}}
{{- define "herald.quantity" -}}
{{- $factors := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- $suffix := regexFind "[A-Za-z]*$" (toString .) -}}
{{- mulf (toString . | trimSuffix $suffix) (get $factors $suffix | default 0) -}}
{{- end -}}

{{/*
The limit of a resource if it's below a quantity, and otherwise empty. Takes a list with the component's values, "cpu" or "memory",
and the quantity. For Kubernetes, a limit of 0 is none.
*/}}
{{- define "herald.limitBelow" -}}
{{- $values := index . 0 -}}
{{- $limit := get (($values.resources | default dict).limits | default dict) (index . 1) | default 0 -}}
{{- $amount := include "herald.quantity" $limit | float64 -}}
{{- if and $values.enabled (gt $amount 0.0) (lt $amount (include "herald.quantity" (index . 2) | float64)) }}{{ $limit }}{{ end -}}
{{- end -}}
