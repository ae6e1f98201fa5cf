{{- if and .Values.controller.enabled (.Values.controller.podDisruptionBudget).enabled (gt (int .Values.controller.replicas) 1) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "herald.controller.name" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.controller.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  {{- /* Controllers that wait for MetalLB to be removed are not Ready. They must not block "kubectl drain". Older API servers refuse the field. */}}
  {{- if semverCompare ">=1.26-0" .Capabilities.KubeVersion.Version }}
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels:
      {{- include "herald.controller.selectorLabels" . | nindent 6 }}
{{- end }}
