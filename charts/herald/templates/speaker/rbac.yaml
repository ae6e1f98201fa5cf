{{- include "herald.restoreDefaults" . -}}
{{- if and .Values.rbac.create .Values.speaker.enabled }}
{{- $name := include "herald.speaker.name" . }}
{{- $role := printf "%s:%s" .Release.Namespace $name }}
{{- $subject := dict "kind" "ServiceAccount" "name" (include "herald.speaker.serviceAccountName" .) "namespace" .Release.Namespace }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels:
    {{- include "herald.speaker.labels" . | nindent 4 }}
rules:
  # Find the Services to announce, and the nodes that can.
  - apiGroups: [""]
    resources: [services, nodes]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  # Events are in the namespaces of their Services.
  - apiGroups: [""]
    resources: [events]
    verbs: [create, patch]
  {{- if .Values.prometheus.secureMetrics }}
  # Check who can read /metrics.
  - apiGroups: [authentication.k8s.io]
    resources: [tokenreviews]
    verbs: [create]
  - apiGroups: [authorization.k8s.io]
    resources: [subjectaccessreviews]
    verbs: [create]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels:
    {{- include "herald.speaker.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $role }}
subjects:
  - {{ toJson $subject }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "herald.speaker.labels" . | nindent 4 }}
rules:
  - apiGroups: [metallb.io]
    resources: [ipaddresspools, l2advertisements, bgppeers, bgpadvertisements, communities, bfdprofiles]
    verbs: [list, watch]
  # Report which node announces a Service. The leader also deletes the reports of other nodes.
  - apiGroups: [metallb.io]
    resources: [servicel2statuses]
    verbs: [list, watch, create, patch, delete]
  - apiGroups: [metallb.io]
    resources: [servicel2statuses/status]
    verbs: [patch]
  # Report the BGP sessions, and which peers receive the routes of a Service. Other speakers delete the reports of a node that is down.
  - apiGroups: [metallb.io]
    resources: [bgpsessionstates, servicebgpstatuses]
    verbs: [list, watch, create, patch, delete]
  - apiGroups: [metallb.io]
    resources: [bgpsessionstates/status, servicebgpstatuses/status]
    verbs: [patch]
  # Report nodes that are down, network faults, and the failover history.
  - apiGroups: [metallb.io]
    resources: [speakerstatuses]
    verbs: [create, patch]
  {{- $secrets := .Values.speaker.passwordSecrets }}
  {{- if or $secrets (kindIs "invalid" $secrets) }}
  # Read the passwords of BGP peers.
  - apiGroups: [""]
    resources: [secrets]
    {{- with $secrets }}
    resourceNames: {{ toJson . }}
    {{- end }}
    verbs: [list, watch]
  {{- end }}
  # Read the speakers' key, if the pod started before the controller created it.
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "herald.secretName" . | quote }}]
    verbs: [get]
  # Report errors in the configuration.
  - apiGroups: [metallb.io]
    resources: [configurationstates]
    verbs: [list, watch, create, patch]
  - apiGroups: [metallb.io]
    resources: [configurationstates/status]
    verbs: [patch]
  # Find the other speakers and its own pod, which owns what it creates.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  {{- include "herald.obeyRule" (dict "component" "speaker") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "herald.speaker.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - {{ toJson $subject }}
{{- end }}
