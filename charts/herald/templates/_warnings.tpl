{{/* Warnings about values, for NOTES.txt and the controller. Each one is a paragraph that starts with an empty line. */}}
{{- define "herald.warnings" -}}
{{- $known := .Files.Get "value-names.json" | fromJson -}}
{{- with include "herald.unknownValues" (dict "root" .Values "known" $known "path" "" "values" .Values) }}

Warning: These values have no effect in Herald:{{ . }}
{{- end }}
{{- if not .Values.speaker.memberlist.enabled }}

Warning: speaker.memberlist.enabled=false has no effect, because Herald's speakers always run the leader election. Open TCP and UDP port {{ .Values.speaker.memberlist.mlBindPort }} between all nodes.
{{- end }}
{{- if and .Values.speaker.enabled (not .Values.controller.enabled) }}

Warning: Without a controller, nothing creates the Secret {{ include "herald.secretName" . }}, which the speakers need. If it's missing, create it with a random text as secretkey.
{{- end }}
{{- if (.Values.frrk8s).external }}

Warning: Herald doesn't use your external frr-k8s, and opens its own BGP sessions. Most routers accept only one session per node, so delete the FRRConfiguration resources that MetalLB created.
{{- end }}
{{- if .Values.existingConfigMap }}

Warning: Herald doesn't read the ConfigMap {{ .Values.existingConfigMap }}. If it still holds your address pools, convert it as described at https://metallb.io/configuration/migration_to_crds/
{{- end }}
{{- if include "herald.isMetalLbImage" . }}

Warning: image.repository and image.tag have no effect, because they refer to a MetalLB image. Set them to null, or to the Herald image.
{{- end }}
{{- if and (.Values.tls).cipherSuites (ne ((.Values.tls).minVersion | default "") "VersionTLS12") }}

Warning: tls.cipherSuites has no effect, because it applies only to TLS 1.2. Set tls.minVersion to VersionTLS12 as well, or set tls.cipherSuites to null.
{{- end }}
{{- if and .Values.prometheus.podMonitor.enabled .Values.prometheus.serviceMonitor.enabled }}

Warning: Prometheus scrapes every metric twice. Set prometheus.podMonitor.enabled or prometheus.serviceMonitor.enabled to false.
{{- end }}
{{- range $component := list "controller" "speaker" }}
{{- $values := index $.Values $component }}
{{- with include "herald.limitBelow" (list $values "memory" "128Mi") }}

Warning: {{ $component }}.resources.limits.memory is {{ . }}. Herald's {{ $component }} needs more memory than MetalLB's, and can be OOM-killed as your cluster grows. Raise the limit to 200Mi.
{{- end }}
{{- with include "herald.limitBelow" (list $values "cpu" "101m") }}

Warning: {{ $component }}.resources.limits.cpu is {{ . }}, so the {{ $component }} starts slowly, which can fail its probes and reset connections. Remove the limit by setting it to null, or raise it to 1.
{{- end }}
{{- end }}
{{- end -}}

{{/*
The values in a section that the chart doesn't read and that ask for something else than Herald does, one per line.
Takes a dict with root (all values), known (value-names.json), path (the section's, with a final dot), and values (the section).
*/}}
{{- define "herald.unknownValues" -}}
{{- $replacements := dict
  "controller.image" "image"
  "controller.replicaCount" "controller.replicas"
  "controller.tlsCipherSuites" "tls.cipherSuites"
  "controller.tlsMinVersion" "tls.minVersion"
  "prometheus.controllerMetricsTLSSecret" "tls.controllerMetricsTLSSecret"
  "prometheus.secureMetricsPort" "prometheus.metricsPort"
  "prometheus.speakerMetricsTLSSecret" "tls.speakerMetricsTLSSecret"
  "speaker.image" "image"
-}}
{{- range $name, $value := .values -}}
{{- $path := print $.path $name -}}
{{- $section := print $path "." -}}
{{- if and (hasKey $.known $section) (kindIs "map" $value) -}}
{{- include "herald.unknownValues" (dict "root" $.root "known" $.known "path" $section "values" $value) -}}
{{- else if not (or (has $name (get $.known $.path)) (include "herald.isTurnedOff" (list $.root $path $value))) -}}
{{- $replacement := get $replacements $path -}}
{{- $actual := "" -}}
{{- with $replacement -}}
{{- $actual = $.root -}}
{{- range splitList "." . }}{{ $actual = get ($actual | default dict) . }}{{ end -}}
{{- if eq . "tls.minVersion" }}{{ $actual = $actual | default "VersionTLS13" }}{{ end -}}
{{- end -}}
{{- if include "herald.asksForMore" (list $value $actual) }}
  {{ $path }}{{ with $replacement }} (use {{ . }}){{ end }}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Empty unless a value of MetalLB's chart belongs to a feature that Herald lacks, and that the values turn off.
Takes a list: all values, the value's path, and the value. Other names don't count, because false can follow a misspelled one.
*/}}
{{- define "herald.isTurnedOff" -}}
{{- $root := index . 0 -}}
{{- $path := index . 1 -}}
{{- $frr := $root.speaker.frr -}}
{{- $switches := dict
  "frr-k8s" $root.frrk8s
  "frrk8s" $root.frrk8s
  "psp" $root.psp
  "speaker.frr" $frr
  "speaker.frrMetrics" $frr
  "speaker.initContainers" $frr
  "speaker.reloader" $frr
-}}
{{- if hasKey $switches $path -}}
{{- $section := get $switches $path -}}
{{- $section = ternary $section dict (kindIs "map" $section) -}}
{{- $isOff := has false (values (pick $section "enabled" "create")) -}}
{{- if or (and $isOff (not $section.external)) (not (include "herald.asksForMore" (list (index . 2) false))) -}}true{{- end -}}
{{- end -}}
{{- end -}}

{{/*
Empty if a value is empty or equals Herald's, at any depth. Takes a list: the value, and Herald's.
If Herald's isn't a map, it stands for each entry of the value.
*/}}
{{- define "herald.asksForMore" -}}
{{- $value := index . 0 -}}
{{- $actual := index . 1 -}}
{{- if kindIs "map" $value -}}
{{- range $name, $entry := $value -}}
{{- $own := $actual -}}
{{- if kindIs "map" $actual }}{{ $own = get $actual $name }}{{ end -}}
{{- include "herald.asksForMore" (list $entry $own) -}}
{{- end -}}
{{- else if and (or $value (kindIs "bool" $value)) (ne (toString $value) (toString $actual)) -}}true
{{- end -}}
{{- end -}}
