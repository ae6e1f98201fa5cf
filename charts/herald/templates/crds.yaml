{{- include "herald.restoreDefaults" . -}}
{{- /*
The CRDs are rendered by a template, because Helm never upgrades those in a chart's crds/ directory.
The annotation keeps them, and the users' resources, when the chart is uninstalled.
*/}}
{{- if include "herald.installsCrds" . }}
{{- $labels := include "herald.labels" . | indent 4 }}
{{- $metadata := printf "  labels:\n%s\n  annotations:\n    helm.sh/resource-policy: keep" $labels }}
{{- $none := "strategy: None" }}
{{- $service := printf "{name: metallb-webhook-service, namespace: %q, path: /convert}" .Release.Namespace }}
{{- $webhook := printf "strategy: Webhook\n    webhook:\n      conversionReviewVersions: [v1]\n      clientConfig:\n        service: %s" $service }}
{{- /* A null removes MetalLB's conversion webhook. The API server doesn't store the null, so Argo CD would never be in sync with it. */}}
{{- $live := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "bgppeers.metallb.io" }}
{{- $without := ternary (print $none "\n    webhook: null") $none (hasKey (dig "spec" "conversion" dict $live) "webhook") }}
{{- $conversion := ternary $webhook $without (ne (include "herald.keepsConversionWebhook" .) "") }}
{{- range $path, $_ := .Files.Glob "definitions/*.yaml" }}
{{- $withoutHeader := regexReplaceAll "^(#.*\n)+" ($.Files.Get $path) "" }}
---
{{ $withoutHeader | replace "\nspec:\n" (printf "\n%s\nspec:\n" $metadata) | replace $none $conversion | trim }}
{{- end }}
{{- end }}
