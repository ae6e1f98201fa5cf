{{- include "herald.restoreDefaults" . -}}
{{- if .Values.prometheus.podMonitor.enabled }}
{{- $monitor := .Values.prometheus.podMonitor }}
{{- range $component := list "controller" "speaker" }}
{{- if (index $.Values $component).enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "herald.fullname" $ }}-{{ $component }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include (printf "herald.%s.labels" $component) $ | nindent 4 }}
    {{- with $monitor.additionalLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with $monitor.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  jobLabel: {{ $monitor.jobLabel | quote }}
  namespaceSelector:
    matchNames: [{{ $.Release.Namespace | quote }}]
  selector:
    matchLabels:
      {{- include (printf "herald.%s.selectorLabels" $component) $ | nindent 6 }}
  podMetricsEndpoints:
    -
      {{- include "herald.endpoint" (dict "root" $ "values" $monitor "tls" $monitor.tlsConfig) | nindent 6 }}
{{- end }}
{{- end }}
{{- end }}
