{{/*
Rejects values that can't work, and says what to set instead. values.schema.json rejects unknown names and wrong types.
It accepts MetalLB-only values, so that this file can explain them.
*/}}
{{- define "herald.refusals" -}}
{{- include "herald.refuseGone" . -}}
{{- include "herald.refuseFrr" . -}}
{{- range $component := list "controller" "speaker" -}}
{{- $values := index $.Values $component -}}
{{- /* MetalLB's image may stay in the values of a release that Herald takes over. */}}
{{- $repository := dig "repository" "" ($values.image | default dict) -}}
{{- if and $repository (not (regexMatch "(?i)metallb" $repository)) -}}
{{- fail (printf "\n\nvalues: %s.image isn't supported, because one image contains both the controller and the speaker. Remove it, and set image.repository and image.tag instead." $component) -}}
{{- end -}}
{{- if $values.command -}}
{{- fail (printf "\n\nvalues: %s.command isn't supported, because Herald's chart sets the command itself. Remove it." $component) -}}
{{- end -}}
{{- end -}}
{{- if regexMatch "(^|/)metallb/(controller|speaker|frr-k8s)$" .Values.image.repository -}}
{{- fail "\n\nvalues: image.repository refers to a MetalLB image. Remove it, or set it to the repository of the Herald image." -}}
{{- end -}}
{{- if and .Values.prometheus.podMonitor.enabled .Values.prometheus.serviceMonitor.enabled -}}
{{- fail "\n\nvalues: prometheus.podMonitor.enabled and prometheus.serviceMonitor.enabled are both true, so Prometheus would scrape every metric twice. Set one of them to false." -}}
{{- end -}}
{{- if and (or .Values.prometheus.podMonitor.enabled .Values.prometheus.serviceMonitor.enabled) .Values.prometheus.rbacPrometheus (not (and .Values.prometheus.serviceAccount .Values.prometheus.namespace)) -}}
{{- fail "\n\nvalues: prometheus.serviceAccount and prometheus.namespace are required to give Prometheus access to the metrics. Set them to the ServiceAccount and namespace that Prometheus uses. If Prometheus already has access, set prometheus.rbacPrometheus to false instead." -}}
{{- end -}}
{{- if and .Values.tls.cipherSuites (ne .Values.tls.minVersion "VersionTLS12") -}}
{{- fail "\n\nvalues: tls.cipherSuites applies only to TLS 1.2. Set tls.minVersion to VersionTLS12 as well, or remove tls.cipherSuites." -}}
{{- end -}}
{{- include "herald.refuseMetalLb" . -}}
{{- end -}}

{{/* The configuration of MetalLB 0.12 and earlier. */}}
{{- define "herald.refuseGone" -}}
{{- if .Values.configInline -}}
{{- fail "\n\nvalues: configInline is no longer supported. Convert it to custom resources:\n\n    kubectl herald convert --source VALUES-FILE > pools.yaml\n\nRun this command again with '--set configInline=null'. Then apply pools.yaml." -}}
{{- end -}}
{{- if .Values.existingConfigMap -}}
{{- fail (printf "\n\nvalues: existingConfigMap is no longer supported. Convert the ConfigMap to custom resources:\n\n    kubectl -n %s get configmap %s -o yaml | kubectl herald convert --source - > pools.yaml\n\nRun this command again with '--set existingConfigMap=null'. Then apply pools.yaml." .Release.Namespace .Values.existingConfigMap) -}}
{{- end -}}
{{- end -}}

{{/* Lists the MetalLB values that are set but have no effect, one per line. */}}
{{- define "herald.withoutEffect" -}}
{{- range $path, $now := dict
  "psp" ""
  "frrk8s" ""
  "frr-k8s" ""
  "prometheus.rbacProxy" ""
  "prometheus.secureMetricsPort" "prometheus.metricsPort"
  "prometheus.controllerMetricsTLSSecret" "tls.controllerMetricsTLSSecret"
  "prometheus.speakerMetricsTLSSecret" "tls.speakerMetricsTLSSecret"
  "controller.image" "image"
  "controller.tlsMinVersion" "tls.minVersion"
  "controller.tlsCipherSuites" "tls.cipherSuites"
  "speaker.image" "image"
  "speaker.frr" ""
  "speaker.frrMetrics" ""
  "speaker.reloader" ""
  "speaker.initContainers" ""
  "speaker.bgpDebounceTimeout" ""
  "speaker.gratuitousARPInterval" ""
-}}
{{- $value := $.Values -}}
{{- range splitList "." $path }}{{ $value = index ($value | default dict) . }}{{ end -}}
{{- if $value }}
  {{ $path }}{{ with $now }} (use {{ . }}){{ end }}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Herald implements BGP itself, so MetalLB's FRR values have no effect. An external frr-k8s would keep advertising routes. */}}
{{- define "herald.refuseFrr" -}}
{{- if (.Values.frrk8s | default dict).external -}}
{{- fail "\n\nvalues: frrk8s.external is true, so an external frr-k8s advertises your routes, and would keep doing so alongside Herald. If MetalLB no longer uses it, set frrk8s.external to false. Otherwise, stay with MetalLB, because Herald can't replace this setup yet." -}}
{{- end -}}
{{- end -}}

{{/*
Two controllers would overwrite each other's assignments. MetalLB's speakers can run alongside Herald's, but not on the same host
ports. "helm template" has no cluster to query, so it detects neither.
*/}}
{{- define "herald.refuseMetalLb" -}}
{{- range (lookup "apps/v1" "Deployment" "" "").items -}}
{{- if and .spec.replicas (regexMatch "metallb.controller" (first .spec.template.spec.containers).image) -}}
{{- fail (printf "\n\nMetalLB's controller is still running (Deployment %s/%s). Nothing was changed.\nTo replace MetalLB, follow docs/guides/migrate-from-metallb.md. Don't run 'helm uninstall' on MetalLB or delete its manifests, because either one deletes your address pools." .metadata.namespace .metadata.name) -}}
{{- end -}}
{{- end -}}
{{- $ports := list (int .Values.prometheus.metricsPort) (int .Values.speaker.memberlist.mlBindPort) -}}
{{- range $speakers := (lookup "apps/v1" "DaemonSet" "" "").items -}}
{{- range .spec.template.spec.containers -}}
{{- range ternary .ports list (regexMatch "metallb.speaker" .image) -}}
{{- if or (has (int .containerPort) $ports) (eq $speakers.metadata.name (include "herald.speaker.name" $)) -}}
{{- fail (printf "\n\nvalues: Herald's speakers would use the same name or host port as MetalLB's speakers (%s, port %d). Nothing was changed.\nRemove fullnameOverride, prometheus.metricsPort, and speaker.memberlist.mlBindPort, because both sets of speakers run during the migration." $speakers.metadata.name (int .containerPort)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
