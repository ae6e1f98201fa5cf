{{- include "herald.restoreDefaults" . -}}
{{- with .Values.prometheus.prometheusRule }}
{{- if .enabled }}
{{- $fullname := include "herald.fullname" $ }}
{{- /* The job is MetalLB's, or what another jobLabel says: a name of ours, or of the release. */}}
{{- $jobs := list "metallb" (include "herald.name" $) $fullname | uniq | join "|" }}
{{- $job := printf "job=~\"(%s).*\"" $jobs }}
{{- $where := "{{ $labels.container }} on {{ $labels.pod }}" }}

{{- $exhausted := ternary (printf "%s,pool!~%q" $job .addressPoolExhausted.excludePools) $job (not (empty .addressPoolExhausted.excludePools)) }}
{{- $expected := printf "max by (namespace) (herald_layer2_addresses{%s} unless herald_api_fresh{%s} == 0)" $job $job }}
{{- $announced := printf "count by (namespace) (count by (namespace, ip) (metallb_speaker_announced{%s,protocol=\"layer2\"}))" $job }}

{{- /* If a live speaker isn't scraped, its VIPs are unknown. */}}
{{- $alive := printf "by (namespace) (herald_members{%s,state=\"alive\"})" $job }}

{{- /* A BGP router can drop the test, or send it back, although its clients are served. */}}
{{- $overBgp := printf "metallb_speaker_announced{%s,protocol=\"bgp\"}" $job }}

{{- /* values: the settings of the alert. see: its heading in docs/troubleshooting.md. */}}
{{- $alerts := list
  (dict "alert" "MetalLBStaleConfig" "summary" "Herald's configuration is invalid" "values" .staleConfig "for" "1m" "see" "a-change-has-no-effect"
    "expr" (printf "metallb_k8s_client_config_stale_bool{%s} == 1" $job)
    "message" (printf "%s is using a stale configuration, because the latest one is invalid" $where))
  (dict "alert" "MetalLBConfigNotLoaded" "summary" "Herald has no configuration" "values" .configNotLoaded "for" "1m" "see" "a-change-has-no-effect"
    "expr" (printf "metallb_k8s_client_config_loaded_bool{%s} == 0" $job)
    "message" "{{ $labels.container }} {{ $labels.pod }} has had no valid configuration for more than a minute")
  (dict "alert" "MetalLBAddressPoolExhausted" "summary" "An address pool is exhausted" "values" .addressPoolExhausted "for" "1m" "see" "the-external-ip-is-pending"
    "expr" (printf "metallb_allocator_addresses_in_use_total{%s} >= metallb_allocator_addresses_total{%s} > 0" $exhausted $exhausted)
    "message" "Pool {{ $labels.pool }} has had no free IPs for more than a minute")
  (dict "alert" "MetalLBBGPSessionDown" "summary" "A BGP session is down" "values" .bgpSessionDown "for" "1m" "see" "a-router-doesnt-receive-the-routes"
    "expr" (printf "metallb_bgp_session_up{%s} == 0" $job)
    "message" (printf "%s has had no BGP session with {{ $labels.peer }} for more than a minute" $where))
  (dict "alert" "HeraldBFDSessionDown" "summary" "A BFD session is down" "values" .bgpSessionDown "for" "1m" "see" "a-router-doesnt-receive-the-routes"
    "expr" (printf "metallb_bfd_session_up{%s} == 0" $job)
    "message" (printf "%s has had no BFD session with {{ $labels.peer }} for more than a minute, so failure detection is slower" $where))
  (dict "alert" "HeraldAddressWithoutLeader" "summary" "Some VIPs have no leader" "values" .addressWithoutLeader "for" "1m" "see" "no-node-announces-the-vip"
    "expr" (printf "%s - (%s or 0 * %s) > 0 and max %s < count %s" $expected $announced $expected $alive $alive)
    "message" "Some VIPs are unreachable, because no node has announced them for more than a minute. Affected VIPs: {{ $value }}")
  (dict "alert" "HeraldConnectionTestFailed" "summary" "A Service fails its connection test" "values" .connectionTestFailed "for" "5m" "see" "connections-dont-reach-the-pods"
    "expr" (printf "min by (namespace, service) (herald_connection_test_success_ratio{%s}) < 1 unless on (namespace, service) %s" $job $overBgp)
    "message" "Test connections from another node to Service {{ $labels.service }} have failed for more than 5 minutes")
  (dict "alert" "HeraldSpeakersUnreachable" "summary" "Speakers can't reach each other" "values" .speakersUnreachable "for" "1m" "see" "speakers-cant-reach-each-other"
    "expr" (printf "herald_speakers_unreachable{%s} > 0" $job)
    "message" "Speaker {{ $labels.pod }} can't exchange messages with some other speakers. Check that they run, and that UDP and TCP port 7947 is open")
  (dict "alert" "HeraldNodeDown" "summary" "A node is down" "values" .nodeDown "see" "connections-fail-after-a-node-dies"
    "expr" (printf "max by (namespace, node) (herald_node_down{%s}) > 0" $job)
    "message" "Node {{ $labels.node }} doesn't answer the other nodes. Check its power and its network")
  (dict "alert" "HeraldNodeDead" "summary" "A node failed recently, and its VIPs failed over" "values" .nodeDown "see" "vips-fail-over-unexpectedly"
    "expr" (printf "max by (namespace) (increase(herald_node_deaths_total{%s}[10m])) > 0" $job)
    "message" "A node was declared dead in the last 10 minutes, and its VIPs failed over to other nodes")
  (dict "alert" "HeraldAPIServerUnreachable" "summary" "Herald can't reach the API server" "values" .apiServerUnreachable "for" "5m" "see" "herald-cant-reach-the-api-server"
    "expr" (printf "herald_api_fresh{%s} == 0" $job)
    "message" (printf "%s has been unable to reach the API server for more than 5 minutes. Existing VIPs keep working, but changes don't take effect" $where))
}}
{{- $usage := .addressPoolUsage }}
{{- $pools := ternary (printf "%s,pool!~%q" $job $usage.excludePools) $job (not (empty $usage.excludePools)) }}
{{- range $usage.thresholds }}
{{- $percent := int .percent }}
{{- $alerts = append $alerts (dict "alert" (printf "MetalLBAddressPoolUsage%dPercent" $percent) "summary" "An address pool is filling up" "values" (dict "enabled" $usage.enabled "labels" .labels) "see" "the-external-ip-is-pending"
  "expr" (printf "metallb_allocator_addresses_in_use_total{%s} / metallb_allocator_addresses_total{%s} * 100 > %d" $pools $pools $percent)
  "message" (printf "Pool {{ $labels.pool }} has more than %d%% of its IPs in use" $percent)) }}
{{- end }}

{{- $rules := list }}
{{- range $alerts }}
{{- if (.values).enabled }}
{{- /* The templates of Alertmanager, Slack, and PagerDuty use the first three. MetalLB's alerts have a message. */}}
{{- $annotations := dict "summary" .summary "description" .message "runbook_url" (printf "%stroubleshooting.md#%s" (include "herald.pages" $) .see) "message" .message }}
{{- $rule := dict "alert" .alert "expr" .expr "labels" (.values.labels | default dict) "annotations" $annotations }}
{{- with .for }}{{ $_ := set $rule "for" . }}{{ end }}
{{- $rules = append $rules $rule }}
{{- end }}
{{- end }}
# The names that begin with MetalLB are those of its own alerts.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $fullname }}
  namespace: {{ $.Release.Namespace }}
  labels:
    {{- include "herald.labels" $ | nindent 4 }}
    {{- with .additionalLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  groups:
    - name: {{ $fullname }}.rules
      rules:
        {{- toYaml (concat $rules (.extraAlerts | default list)) | nindent 8 }}
{{- end }}
{{- end }}
