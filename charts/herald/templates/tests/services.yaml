{{- include "herald.restoreDefaults" . -}}
{{- /* `helm test` says whether clients can use each Service. */}}
{{- if and .Values.tests.enabled .Values.controller.enabled .Values.speaker.enabled }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "herald.fullname" . }}-test
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "herald.labels" . | nindent 4 }}
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    # After a failure, the pod stays, so that you can read its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # It may read Services.
  serviceAccountName: {{ include "herald.controller.serviceAccountName" . | quote }}
  restartPolicy: Never
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets: {{ toJson . }}
  {{- end }}
  containers:
    - name: test
      image: {{ include "herald.image" . | quote }}
      {{- with (.Values.image).pullPolicy }}
      imagePullPolicy: {{ . }}
      {{- end }}
      args: [/opt/herald/helm-test.mjs]
      {{- /* A ResourceQuota can require requests and limits, so the test's pod gets the controller's. */}}
      {{- with .Values.controller.resources }}
      resources: {{ toJson . }}
      {{- end }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        runAsNonRoot: true
        capabilities:
          drop: [ALL]
        seccompProfile:
          type: RuntimeDefault
  {{- include "herald.scheduling" .Values.controller | nindent 2 }}
  {{- with include "herald.tolerations" .Values.controller }}
  tolerations:
    {{- . | nindent 4 }}
  {{- end }}
{{- end }}
