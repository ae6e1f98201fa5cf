{{/* Common parts of the controller's and the speaker's pods. */}}

{{/* Merges a list of maps, such as labels, and turns their values into strings. Later maps win. Empty if there are no entries. */}}
{{- define "herald.strings" -}}
{{- $merged := dict -}}
{{- range . -}}
{{- range $key, $value := . | default dict -}}
{{- if not (kindIs "invalid" $value) -}}
{{- $_ := set $merged $key (ternary $value (toJson $value) (kindIs "string" $value)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- with $merged }}{{ toYaml . }}{{ end -}}
{{- end -}}

{{/* Labels of a Deployment or DaemonSet. Takes a dict with root and component, which is "controller" or "speaker". */}}
{{- define "herald.workloadLabels" -}}
{{- $ours := include (printf "herald.%s.labels" .component) .root | fromYaml -}}
{{- include "herald.strings" (list (index .root.Values .component).labels $ours) -}}
{{- end -}}

{{/* Labels of a workload's pods. Takes a dict with root and component. MetalLB's manifests have the label component, and many tutorials select by it. */}}
{{- define "herald.podLabels" -}}
{{- $ours := include (printf "herald.%s.selectorLabels" .component) .root | fromYaml -}}
{{- include "herald.strings" (list (dict "component" .component) (index .root.Values .component).labels $ours) -}}
{{- end -}}

{{/* A pod's security context. Takes the component's values, which may have fields that only a container's context allows. */}}
{{- define "herald.podSecurityContext" -}}
{{- with omit (.securityContext | default dict) "enabled" "allowPrivilegeEscalation" "capabilities" "privileged" "procMount" "readOnlyRootFilesystem" -}}
{{- toYaml . -}}
{{- end -}}
{{- end -}}

{{/* The settings of a probe, without its request. Takes the probe's values. */}}
{{- define "herald.probe" -}}
{{- range $field := list "initialDelaySeconds" "periodSeconds" "timeoutSeconds" "successThreshold" "failureThreshold" }}
{{- if hasKey $ $field }}
{{ $field }}: {{ index $ $field }}
{{- end }}
{{- end }}
{{- end -}}

{{/* Common flags of both programs. Takes a dict with root, values (the component's) and certificate (name of a Secret or ""). */}}
{{- define "herald.flags" -}}
{{- $values := .root.Values -}}
{{- $tls := $values.tls | default dict -}}
- --port={{ $values.prometheus.metricsPort }}
{{- if ne (int (.values.livenessProbe.port | default 17472)) 17472 }}
- --health-probe-port={{ .values.livenessProbe.port }}
{{- end }}
{{- with .values.logLevel }}
- --log-level={{ . }}
{{- end }}
{{- with $values.loadBalancerClass }}
- --lb-class={{ . }}
{{- end }}
{{- if not $values.prometheus.secureMetrics }}
- --metrics-plain=true
{{- end }}
{{- with $tls.minVersion }}
- --tls-min-version={{ . }}
{{- end }}
{{- if and $tls.cipherSuites (eq ($tls.minVersion | default "") "VersionTLS12") }}
- --tls-cipher-suites={{ $tls.cipherSuites }}
{{- end }}
{{- with $tls.curvePreferences }}
- --tls-curve-preferences={{ . }}
{{- end }}
{{- if .certificate }}
- --metrics-cert-dir=/etc/metrics
{{- end }}
{{- end -}}

{{/* Annotations of a pod. Takes a dict with root, values (the component's) and more (a dict). */}}
{{- define "herald.podAnnotations" -}}
{{- $annotations := dict -}}
{{- $prometheus := .root.Values.prometheus -}}
{{- if $prometheus.scrapeAnnotations -}}
{{- $annotations = dict "prometheus.io/scrape" "true" "prometheus.io/port" (toString $prometheus.metricsPort) "prometheus.io/scheme" (ternary "https" "http" $prometheus.secureMetrics) -}}
{{- end -}}
{{- include "herald.strings" (list $annotations .more .values.podAnnotations) -}}
{{- end -}}

{{/* The settings of a pod after its containers. Takes the component's values. */}}
{{- define "herald.scheduling" -}}
nodeSelector:
  {{- include "herald.strings" (list (dict "kubernetes.io/os" "linux") .nodeSelector) | nindent 2 }}
{{- with .priorityClassName }}
priorityClassName: {{ . | quote }}
{{- end }}
{{- with .runtimeClassName }}
runtimeClassName: {{ . | quote }}
{{- end }}
{{- end -}}

{{/* The tolerations of a pod, or nothing. Takes the component's values. */}}
{{- define "herald.tolerations" -}}
{{- $tolerations := list -}}
{{- if .tolerateMaster -}}
{{- range list "control-plane" "master" -}}
{{- $tolerations = append $tolerations (dict "key" (print "node-role.kubernetes.io/" .) "operator" "Exists" "effect" "NoSchedule") -}}
{{- end -}}
{{- end -}}
{{- with concat $tolerations (.tolerations | default list) }}{{ toYaml . }}{{ end -}}
{{- end -}}
