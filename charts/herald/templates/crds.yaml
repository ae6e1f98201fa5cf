{{- /*
The CRDs are rendered by a template, because Helm never upgrades those in a chart's crds/ directory.
The annotation keeps them, and the users' resources, when the chart is uninstalled.
definitions/ is a symbolic link to crds/ of the repository. The packaged chart has the files instead.
*/}}
{{- if .Values.crds.enabled }}
{{- $files := .Files.Glob "definitions/*.yaml" }}
{{- if not $files }}
{{- fail "The chart has no CRDs, because charts/herald/definitions must be a symbolic link to crds/. Install a packaged chart, or clone the repository with 'git clone -c core.symlinks=true'." }}
{{- end }}
{{- $labels := include "herald.labels" . | indent 4 }}
{{- $metadata := printf "  labels:\n%s\n  annotations:\n    helm.sh/resource-policy: keep" $labels }}
{{- range $path, $_ := $files }}
{{- $withoutHeader := regexReplaceAll "^(#.*\n)+" ($.Files.Get $path) "" }}
---
{{ $withoutHeader | replace "\nspec:\n" (printf "\n%s\nspec:\n" $metadata) | trim }}
{{- end }}
{{- end }}
