{{- include "herald.restoreDefaults" . -}}
{{- if (.Values.networkpolicies).enabled }}
{{- if .Values.controller.enabled }}
# There is no policy for speakers, because policies don't apply to the host's network.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "herald.controller.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "herald.controller.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "herald.selectorLabels" . | nindent 6 }}
    matchExpressions:
      # The pod of `helm test` reads Services, too.
      - {key: app.kubernetes.io/component, operator: In, values: [controller, test]}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - port: metricshttps
          protocol: TCP
        {{- if include "herald.webhooks" . }}
        - port: webhook-server
          protocol: TCP
        {{- end }}
  egress:
    - ports:
        - port: {{ .Values.networkpolicies.apiPort | default 6443 }}
          protocol: TCP
        {{- if include "herald.marksPods" . }}
        # The controller probes the kubelet's port of a node that the speakers report as down.
        - port: 10250
          protocol: TCP
        {{- with .Values.prometheus.metricsPort }}
        # It asks that node's speaker whether it's back.
        - port: {{ . }}
          protocol: TCP
        {{- end }}
        {{- end }}
{{- end }}
{{- if .Values.networkpolicies.defaultDeny }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "herald.fullname" . }}-default-deny
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
{{- end }}
{{- end }}
