{{- include "herald.restoreDefaults" . -}}
{{- if .Values.prometheus.serviceMonitor.enabled }}
{{- $monitor := .Values.prometheus.serviceMonitor }}
{{- range $component := list "controller" "speaker" }}
{{- if (index $.Values $component).enabled }}
{{- $own := index $monitor $component }}
{{- $service := include "herald.serviceName" (list $ (printf "-%s-monitor-service" $component)) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $service }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include (printf "herald.%s.labels" $component) $ | nindent 4 }}
    name: {{ $service }}
spec:
  clusterIP: None
  selector:
    {{- include (printf "herald.%s.selectorLabels" $component) $ | nindent 4 }}
  ports:
    - name: metricshttps
      port: {{ $.Values.prometheus.metricsPort }}
      targetPort: metricshttps
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "herald.fullname" $ }}-{{ $component }}-monitor
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include (printf "herald.%s.labels" $component) $ | nindent 4 }}
    {{- with $own.additionalLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with $own.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  jobLabel: {{ $monitor.jobLabel | quote }}
  namespaceSelector:
    matchNames: [{{ $.Release.Namespace | quote }}]
  selector:
    matchLabels:
      name: {{ $service }}
  endpoints:
    -
      {{- include "herald.endpoint" (dict "root" $ "values" $monitor "tls" $own.tlsConfig) | nindent 6 }}
{{- end }}
{{- end }}
{{- end }}
