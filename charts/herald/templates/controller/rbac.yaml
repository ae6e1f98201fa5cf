{{- include "herald.restoreDefaults" . -}}
{{- if and .Values.rbac.create .Values.controller.enabled }}
{{- $name := include "herald.controller.name" . }}
{{- $role := printf "%s:%s" .Release.Namespace $name }}
{{- $webhooks := include "herald.webhooks" . }}
{{- $subject := dict "kind" "ServiceAccount" "name" (include "herald.controller.serviceAccountName" .) "namespace" .Release.Namespace }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $role }}
  labels:
    {{- include "herald.controller.labels" . | nindent 4 }}
rules:
  # Find the Services that need an address.
  - apiGroups: [""]
    resources: [services]
    verbs: [list, watch]
  # Write the address, the pool's annotation, and the condition. token-policy.yaml refuses other metadata.
  - apiGroups: [""]
    resources: [services/status]
    verbs: [patch]
  # Pools can select namespaces by label.
  - apiGroups: [""]
    resources: [namespaces]
    verbs: [list, watch]
  # Explain why a Service isn't reachable{{ if $webhooks }}, and check BGP peers against the nodes that they select{{ end }}.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  # A node that doesn't answer isn't down while its kubelet renews its Lease.
  # A Role in kube-node-lease would be narrower, but kustomize moves all objects into one namespace.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [get]
  {{- if include "herald.marksPods" . }}
  # Mark the pods of a node that is down as not ready. pod-policy.yaml refuses all other changes.
  # Each of the two verbs is enough to read any pod.
  - apiGroups: [""]
    resources: [pods/status]
    verbs: [get, patch]
  # Spare the outdated pods of a DaemonSet, which Kubernetes deletes as soon as they aren't ready.
  - apiGroups: [apps]
    resources: [daemonsets]
    verbs: [get]
  # Make EndpointSlices follow the marks while kube-controller-manager fails over. slice-policy.yaml refuses all other changes.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [patch]
  {{- end }}
  {{- include "herald.obeyRule" (dict "component" "controller") | nindent 2 }}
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
  {{- if $webhooks }}
  # Warn of pools in the range of cluster IPs.
  - apiGroups: [networking.k8s.io]
    resources: [servicecidrs]
    verbs: [list]
  # Register the webhooks' certificate.
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [metallb-webhook-configuration]
    verbs: [get, list, watch, patch]
  {{- if include "herald.keepsConversionWebhook" . }}
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames: [bgppeers.metallb.io]
    verbs: [get, list, watch, patch]
  {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $role }}
  labels:
    {{- include "herald.controller.labels" . | nindent 4 }}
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
    {{- include "herald.controller.labels" . | nindent 4 }}
rules:
  - apiGroups: [metallb.io]
    resources: [ipaddresspools]
    verbs: [list, watch]
  - apiGroups: [metallb.io]
    resources: [ipaddresspools/status]
    verbs: [patch]
  {{- if .Values.layer2Addresses }}
  # Apply the value layer2Addresses. A server-side apply has a name even when it creates, so no other object can be created.
  - apiGroups: [metallb.io]
    resources: [ipaddresspools, l2advertisements]
    resourceNames: [herald]
    verbs: [create, patch]
  {{- end }}
  # Report errors in the configuration.
  - apiGroups: [metallb.io]
    resources: [configurationstates]
    verbs: [list, watch, create, patch]
  - apiGroups: [metallb.io]
    resources: [configurationstates/status]
    verbs: [patch]
  # Learn which nodes are down, and which addresses another machine uses. Clean up after a removed node.
  - apiGroups: [metallb.io]
    resources: [speakerstatuses]
    verbs: [list, watch, delete]
  # Explain why a Service isn't reachable.
  - apiGroups: [metallb.io]
    resources: [l2advertisements, bgpadvertisements, servicel2statuses, servicebgpstatuses, bgpsessionstates]
    verbs: [list, watch]
  {{- if $webhooks }}
  # Check a changed resource against the others.
  - apiGroups: [metallb.io]
    resources: [bgppeers, communities, bfdprofiles]
    verbs: [list]
  {{- end }}
  # Choose the replica that works. Creating can't be limited to a name.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [herald-controller]
    verbs: [get, list, watch, patch]
  # Find its own pod, which owns what it creates, notice a running MetalLB, and see which speakers are ready.
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, list, watch]
  {{- if or .Values.speaker.enabled $webhooks }}
  # The key for the traffic between speakers, and the webhooks' certificate. Creating can't be limited to a name.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  {{- end }}
  {{- if .Values.speaker.enabled }}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [{{ include "herald.secretName" . | quote }}]
    verbs: [get]
  {{- end }}
  {{- if $webhooks }}
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [metallb-webhook-cert]
    verbs: [get, list, watch, patch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "herald.controller.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}
subjects:
  - {{ toJson $subject }}
{{- end }}
