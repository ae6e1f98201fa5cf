{{- include "herald.restoreDefaults" . -}}
{{- /*
The CRDs are rendered by a template, because Helm never upgrades those in a chart's crds/ directory.
The annotation keeps them, and the users' resources, when the chart is uninstalled.
*/}}
{{- if include "herald.installsCrds" . }}
{{- $labels := include "herald.labels" . | indent 4 }}
{{- $metadata := printf "  labels:\n%s\n  annotations:\n    helm.sh/resource-policy: keep" $labels }}
{{- range $path, $_ := .Files.Glob "definitions/*.yaml" }}
{{- $withoutHeader := regexReplaceAll "^(#.*\n)+" ($.Files.Get $path) "" }}
---
{{ $withoutHeader | replace "\nspec:\n" (printf "\n%s\nspec:\n" $metadata) | trim }}
{{- end }}
{{- end }}
