{{- include "herald.restoreDefaults" . -}}
{{- if .Values.controller.enabled }}
{{- $webhooks := include "herald.webhooks" . }}
{{- $certificate := (.Values.tls).controllerMetricsTLSSecret }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "herald.controller.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "herald.workloadLabels" (dict "root" . "component" "controller") | nindent 4 }}
spec:
  replicas: {{ .Values.controller.replicas | default 1 }}
  {{- if not (kindIs "invalid" .Values.controller.revisionHistoryLimit) }}
  revisionHistoryLimit: {{ .Values.controller.revisionHistoryLimit }}
  {{- end }}
  {{- with .Values.controller.strategy }}
  strategy:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "herald.controller.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "herald.podLabels" (dict "root" . "component" "controller") | nindent 8 }}
      {{- with include "herald.podAnnotations" (dict "root" . "values" .Values.controller "more" dict) }}
      annotations:
        {{- . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "herald.controller.serviceAccountName" . | quote }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- include "herald.scheduling" .Values.controller | nindent 6 }}
      # On a clean stop, the controller finishes its requests and releases the Lease. This takes two seconds at most.
      terminationGracePeriodSeconds: 10
      enableServiceLinks: false
      {{- with include "herald.podSecurityContext" .Values.controller }}
      securityContext:
        {{- . | nindent 8 }}
      {{- end }}
      affinity:
        {{- if .Values.controller.affinity }}
        {{- toYaml .Values.controller.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "herald.controller.selectorLabels" . | nindent 20 }}
                {{- if semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version }}
                # In a rolling update, the old pods must not push both new ones onto one node.
                matchLabelKeys: [pod-template-hash]
                {{- end }}
        {{- end }}
      {{- with include "herald.tolerations" .Values.controller }}
      tolerations:
        {{- . | nindent 8 }}
      {{- end }}
      containers:
        - name: controller
          image: {{ include "herald.image" . | quote }}
          {{- with (.Values.image).pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
          args:
            - /opt/herald/controller.mjs
            {{- include "herald.flags" (dict "root" . "values" .Values.controller "certificate" $certificate) | nindent 12 }}
            - --webhook-mode={{ .Values.controller.webhookMode | default "enabled" }}
            {{- if include "herald.keepsConversionWebhook" . }}
            - --conversion-webhook=true
            {{- end }}
            - --mark-down-node-pods={{ .Values.controller.markDownNodePods }}
            {{- with .Values.layer2Addresses }}
            - {{ join "," . | print "--layer2-addresses=" | quote }}
            {{- end }}
            {{- with include "herald.warnings" . | replace "Warning: " "" | trim }}
            - {{ print "--chart-warnings=" . | quote }}
            {{- end }}
          env:
            - name: METALLB_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: METALLB_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- if .Values.speaker.enabled }}
            - name: METALLB_ML_SECRET_NAME
              value: {{ include "herald.secretName" . | quote }}
            {{- end }}
          ports:
            - name: metricshttps
              containerPort: {{ .Values.prometheus.metricsPort }}
            {{- if $webhooks }}
            - name: webhook-server
              containerPort: 9443
            {{- end }}
          {{- range $probe, $path := dict "startupProbe" "/healthz" "livenessProbe" "/healthz" "readinessProbe" "/readyz" }}
          {{- $values := index $.Values.controller $probe }}
          {{- if $values.enabled }}
          {{ $probe }}:
            httpGet:
              path: {{ $path }}
              port: {{ $.Values.controller.livenessProbe.port | default 17472 }}
            {{- include "herald.probe" $values | trim | nindent 12 }}
          {{- end }}
          {{- end }}
          resources:
            {{- include "herald.resources" (dict "values" .Values.controller "requests" (dict "cpu" "25m" "memory" "128Mi")) | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
            seccompProfile:
              type: RuntimeDefault
          {{- if $certificate }}
          volumeMounts:
            - name: metrics-certificate
              mountPath: /etc/metrics
              readOnly: true
          {{- end }}
        {{- with .Values.controller.extraContainers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if $certificate }}
      volumes:
        - name: metrics-certificate
          secret:
            secretName: {{ $certificate | quote }}
      {{- end }}
{{- end }}
