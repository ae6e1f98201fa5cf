{{- include "herald.restoreDefaults" . -}}
{{- if include "herald.webhooks" . }}
{{- $policy := (.Values.crds).validationFailurePolicy | default "Ignore" }}
{{- $namespace := .Release.Namespace }}
# These names are those of MetalLB. They are fixed, because a cluster has only one set of webhooks.
apiVersion: v1
kind: Service
metadata:
  name: metallb-webhook-service
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "herald.controller.labels" . | nindent 4 }}
spec:
  selector:
    {{- include "herald.controller.selectorLabels" . | nindent 4 }}
  ports:
    - name: webhook-server
      port: 443
      targetPort: webhook-server
---
# The controller sets the CA bundle.
apiVersion: v1
kind: Secret
metadata:
  name: metallb-webhook-cert
  namespace: {{ $namespace | quote }}
  labels:
    {{- include "herald.controller.labels" . | nindent 4 }}
type: Opaque
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: metallb-webhook-configuration
  labels:
    {{- include "herald.controller.labels" . | nindent 4 }}
webhooks:
  {{- range list
    (list "bgppeer" "v1beta2" "bgppeers" (list "CREATE" "UPDATE"))
    (list "ipaddresspool" "v1beta1" "ipaddresspools" (list "CREATE" "UPDATE"))
    (list "bgpadvertisement" "v1beta1" "bgpadvertisements" (list "CREATE" "UPDATE"))
    (list "community" "v1beta1" "communities" (list "CREATE" "UPDATE"))
    (list "bfdprofile" "v1beta1" "bfdprofiles" (list "CREATE" "UPDATE" "DELETE"))
    (list "l2advertisement" "v1beta1" "l2advertisements" (list "CREATE" "UPDATE")) }}
  {{- $kind := index . 0 }}
  {{- $version := index . 1 }}
  - name: {{ $kind }}validationwebhook.metallb.io
    admissionReviewVersions: [v1]
    clientConfig:
      service:
        name: metallb-webhook-service
        namespace: {{ $namespace | quote }}
        path: /validate-metallb-io-{{ $version }}-{{ $kind }}
    failurePolicy: {{ $policy }}
    sideEffects: None
    # As in MetalLB. Helm creates all objects of a kind at once, and the last review waits for the others.
    timeoutSeconds: 10
    rules:
      - apiGroups: [metallb.io]
        apiVersions: [{{ $version }}]
        operations: [{{ index . 3 | join ", " }}]
        resources: [{{ index . 2 }}]
  {{- end }}
{{- end }}
