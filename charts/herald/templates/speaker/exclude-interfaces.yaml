{{- include "herald.restoreDefaults" . -}}
{{- if and .Values.speaker.enabled .Values.speaker.excludeInterfaces.enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: metallb-excludel2
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "herald.speaker.labels" . | nindent 4 }}
data:
  excludel2.yaml: |
    announcedInterfacesToExclude:
      {{- toYaml .Values.speaker.excludeInterfaces.interfaces | nindent 6 }}
{{- end }}
