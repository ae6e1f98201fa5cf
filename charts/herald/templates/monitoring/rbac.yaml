{{- include "herald.restoreDefaults" . -}}
{{- if include "herald.monitored" . }}
{{- $name := include "herald.metricsReader.name" . }}
{{- $role := printf "%s:%s" .Release.Namespace $name }}
{{- $prometheus := dict "kind" "ServiceAccount" "name" .Values.prometheus.serviceAccount "namespace" .Values.prometheus.namespace }}
{{- $rights := .Values.prometheus.rbacPrometheus }}
{{- if .Values.prometheus.secureMetrics }}
---
# The monitors use the token of this account.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
  annotations:
    kubernetes.io/service-account.name: {{ $name }}
type: kubernetes.io/service-account-token
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
rules:
  - nonResourceURLs: [/metrics]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $role }}
subjects:
  - {{ toJson (dict "kind" "ServiceAccount" "name" $name "namespace" .Release.Namespace) }}
  {{- if $rights }}
  - {{ toJson $prometheus }}
  {{- end }}
{{- end }}
{{- if $rights }}
---
# Prometheus needs this right to find the pods in this namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "herald.fullname" . }}-prometheus
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [pods, services, endpoints]
    verbs: [get, list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "herald.fullname" . }}-prometheus
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "herald.fullname" . }}-prometheus
subjects:
  - {{ toJson $prometheus }}
{{- end }}
{{- end }}
