{{- include "herald.restoreDefaults" . -}}
{{- with .Values.prometheus.grafanaDashboard }}
{{- if .enabled }}
{{- $excluded := printf "\"query\": %s" (include "herald.excludedPools" $ | toJson) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "herald.fullname" $ }}-dashboard
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "herald.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  herald.json: |
    {{- $dashboard := $.Files.Get "dashboards/herald.json" | replace "\"query\": \"\"" $excluded }}
    {{- regexReplaceAll "\\]\\([^)]*docs/" $dashboard (printf "](%s" (include "herald.pages" $)) | nindent 4 }}
{{- end }}
{{- end }}
