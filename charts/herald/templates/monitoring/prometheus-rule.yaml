{{- include "herald.restoreDefaults" . -}}
{{- with .Values.prometheus.prometheusRule }}
{{- if .enabled }}
{{- $fullname := include "herald.fullname" $ }}
{{- /* The label job is "metallb" by default, or starts with the chart's name or full name. Other jobs may scrape the same pods. */}}
{{- $job := list "metallb" (include "herald.name" $) $fullname | uniq | join "|" | printf "job=~\"(%s).*\"," }}
{{- /* A monitor's jobLabel or relabelings can give the job any name. The rules then select all jobs. */}}
{{- range list $.Values.prometheus.podMonitor $.Values.prometheus.serviceMonitor }}
{{- $relabelsJob := list .relabelings .metricRelabelings | toJson | contains `"targetLabel":"job"` }}
{{- if and .enabled (or $relabelsJob (ne .jobLabel "app.kubernetes.io/name")) }}{{ $job = "" }}{{ end }}
{{- end }}
{{- /* Each installation has its own rules. A scrape job may lack the label namespace. */}}
{{- $own := printf "%snamespace=~\"%s|\"" $job $.Release.Namespace }}
{{- $where := "{{ $labels.container }} on {{ $labels.pod }}" }}

{{- /* A pool without autoAssign, or with one IP of each family, is meant for certain Services, and may be full on purpose. */}}
{{- $dualStack := printf "metallb_allocator_ipv4_addresses_total{%s} == 1 and metallb_allocator_ipv6_addresses_total{%s} == 1" $own $own }}
{{- $poolSize := printf "(metallb_allocator_addresses_total{%s} > 1 unless (%s) unless herald_pool_auto_assign{%s} == 0)" $own $dualStack $own }}
{{- $exhausted := ternary (printf "%s,pool!~%q" $own .addressPoolExhausted.excludePools) $own (not (empty .addressPoolExhausted.excludePools)) }}

{{- /* The Services for which doctor reports an error. One without pods is usually scaled to zero. */}}
{{- $down := printf "herald_service_state{%s,state=~\"pending|unreachable\",reason!=\"NoPods\"}" $own }}
{{- /* If the controller has no report about a Service, the speakers' metrics show whether they announce it. */}}
{{- $unreported := printf "herald_service_state{%s,state=\"uncertain\",reason=~\"NotAnnouncedYet|NoBgpSession\"}" $own }}
{{- $down = printf "%s or (%s unless on (namespace, service) metallb_speaker_announced{%s})" $down $unreported $own }}
{{- with include "herald.excludedPools" $ }}
{{- $down = printf "(%s) unless herald_service_state{%s,state!=\"pending\",pool=~%q}" $down $own . }}
{{- end }}

{{- $failsTest := printf "herald_service_state{%s,reason=~\"ConnectionTimeout|SomeConnectionsFail|NotForwarded|NoAnswer\"}" $own }}
{{- /* A BGP router can drop the test, or send it back, although its clients are served. */}}
{{- $failsTest = printf "%s unless on (namespace, service) metallb_speaker_announced{%s,protocol=\"bgp\"}" $failsTest $own }}
{{- $failsTest = printf "(%s) or herald_service_state{%s,reason=\"ConnectionRefused\"}" $failsTest $own }}
{{- $alreadyDown := "ALERTS{alertname=\"HeraldServiceDown\",alertstate=\"firing\"}" }}

{{- /*
A format for an alert about the Services that an expression selects. Its labels stay the same if the reason or the
active controller changes. While no controller is active, the last states count for up to 3 minutes.
*/}}
{{- $active := printf "herald_controller_active{%s} == 1" $own }}
{{- $byService := printf "max by (namespace, service) ((%%[1]s) or (max_over_time((%%[1]s)[3m:]) unless on (namespace) %s))" $active }}
{{- $reason := "{{ with printf \"herald_service_state{namespace='%s',service='%s'}\" $labels.namespace $labels.service | query }} ({{ . | first | label \"reason\" }}){{ end }}" }}

{{- /*
The label "cause" lets Alertmanager send an application's own fault to its owner. It stays for 2 minutes after such a
reason, so that a pod that flaps or recovers pages nobody else. The expression measures the 5 minutes itself, because
"for" would start again whenever the label changes.
*/}}
{{- $application := printf "max_over_time(herald_service_state{%s,reason=~\"NoReadyEndpoint|ConnectionRefused|NoTargetPort\"}[2m])" $own }}
{{- $application = printf "label_replace(%s, \"cause\", \"application\", \"\", \"\")" (printf $byService $application) }}
{{- $isDown := printf $byService $down }}
{{- $staysDown := printf "count_over_time((%s)[5m:]) == scalar(count_over_time(vector(1)[5m:]))" $isDown }}
{{- $serviceDown := printf "(%s or on (namespace, service) %s) and on (namespace, service) (%[2]s and %[3]s)" $application $isDown $staysDown }}

{{- /* A format for a metric about another node. A second job without honor_labels moves that node's name to exported_node. */}}
{{- $aboutNode := `label_replace(%s{%s}, "node", "$1", "exported_node", "(.+)")` }}

{{- /*
The nodes that have failed in the last 15 minutes. A node that reaches only its gateway reports all the others, so a
report that no other speaker confirms is ignored if its reporter is known to have failed.
Each reporter counts once, even if two jobs scrape it.
*/}}
{{- $failures := printf "min by (namespace, node, reporter) (%s)" (printf $aboutNode "herald_node_failure_age_seconds" $own) }}
{{- $failedReporters := printf "label_replace(count by (namespace, node) (%s) > 1, \"reporter\", \"$1\", \"node\", \"(.+)\")" $failures }}
{{- $failedNodes := printf "count by (namespace, node) (%[1]s < 900) > 1 or count by (namespace, node) (%[1]s < 900 unless on (namespace, reporter) %[2]s)" $failures $failedReporters }}

{{- /* Prometheus needs a minute for its first scrapes. Without the API server, no controller can be active. */}}
{{- $noController := printf "absent(%s) and on () count(up offset 1m) unless on () max(herald_api_fresh{%s}) == 0" $active $own }}
{{- $hasController := and $.Values.controller.enabled (ne (toString $.Values.controller.webhookMode) "onlywebhook") }}

{{- /* values: the settings of the alert. see: its heading in docs/troubleshooting.md. */}}
{{- $alerts := list
  (dict "alert" "MetalLBStaleConfig" "summary" "Herald's configuration is invalid" "values" .staleConfig "for" "1m" "see" "a-change-has-no-effect"
    "expr" (printf "metallb_k8s_client_config_stale_bool{%s} == 1" $own)
    "message" (printf "%s is using a stale configuration, because the latest one is invalid" $where))
  (dict "alert" "MetalLBConfigNotLoaded" "summary" "Herald has no configuration" "values" .configNotLoaded "for" "1m" "see" "a-change-has-no-effect"
    "expr" (printf "metallb_k8s_client_config_loaded_bool{%s} == 0" $own)
    "message" "{{ $labels.container }} {{ $labels.pod }} has had no valid configuration for more than a minute")
  (dict "alert" "MetalLBAddressPoolExhausted" "summary" "An address pool is exhausted" "values" .addressPoolExhausted "for" "1m" "see" "the-external-ip-is-pending"
    "expr" (printf "metallb_allocator_addresses_in_use_total{%s} >= %s" $exhausted $poolSize)
    "message" "Pool {{ $labels.pool }} has had no free IPs for more than a minute")
  (dict "alert" "MetalLBBGPSessionDown" "summary" "A BGP session is down" "values" .bgpSessionDown "for" "1m" "see" "a-router-doesnt-receive-the-routes"
    "expr" (printf "metallb_bgp_session_up{%s} == 0" $own)
    "message" (printf "%s has had no BGP session with {{ $labels.peer }} for more than a minute" $where))
  (dict "alert" "HeraldBFDSessionDown" "summary" "A BFD session is down" "values" .bgpSessionDown "for" "1m" "see" "a-router-doesnt-receive-the-routes"
    "expr" (printf "metallb_bfd_session_up{%s} == 0" $own)
    "message" (printf "%s has had no BFD session with {{ $labels.peer }} for more than a minute, so failure detection is slower" $where))
  (dict "alert" "HeraldServiceDown" "summary" "A Service has no IP, or is unreachable" "values" .serviceDown "see" "my-service-is-unreachable"
    "expr" $serviceDown
    "message" (printf "Service {{ $labels.service }} has had no IP, or has been unreachable, for 5 minutes%s. Run 'kubectl herald doctor'" $reason))
  (dict "alert" "HeraldConnectionTestFailed" "summary" "A Service fails its connection test" "values" .connectionTestFailed "for" "5m" "see" "connections-dont-reach-the-pods"
    "expr" (printf "%s unless on (namespace, service) %s" (printf $byService $failsTest) $alreadyDown)
    "message" "Test connections from another node to Service {{ $labels.service }} have failed for more than 5 minutes")
  (dict "alert" "HeraldNoActiveController" "summary" "No controller is active" "values" (ternary .noActiveController dict $hasController) "for" "2m" "see" "heralds-pods-dont-start"
    "expr" (printf "label_replace(%s, \"namespace\", %q, \"\", \"\")" $noController $.Release.Namespace)
    "message" "No controller is active, or Prometheus can't scrape it. New Services stay pending, and unreachable ones raise no alert. Check the controller pods and Prometheus' targets")
  (dict "alert" "HeraldSpeakersUnreachable" "summary" "Speakers can't reach each other" "values" .speakersUnreachable "for" "1m" "see" "speakers-cant-reach-each-other"
    "expr" (printf "herald_speakers_unreachable{%s} > 0" $own)
    "message" "Speaker {{ $labels.pod }} can't exchange messages with some other speakers. Check that they run, and that UDP and TCP port 7947 is open")
  (dict "alert" "HeraldNodeDown" "summary" "A node stays down" "values" .nodeDown "for" "12m" "see" "connections-fail-after-a-node-dies"
    "expr" (printf "max by (namespace, node) (%s) > 0" (printf $aboutNode "herald_node_down" $own))
    "message" "Node {{ $labels.node }} hasn't answered the other nodes for more than 12 minutes. Check its power and its network")
  (dict "alert" "HeraldNodeDead" "summary" "A node has failed" "values" .nodeDown "see" "vips-fail-over-unexpectedly"
    "expr" $failedNodes
    "message" "Node {{ $labels.node }} stopped answering in the last 15 minutes, and wasn't drained. Run 'kubectl herald status' to see whether it's back, and check its power and its network")
  (dict "alert" "HeraldKubeProxyFails" "summary" "The rules of kube-proxy are out of date" "values" .kubeProxyFails "see" "the-rules-of-kube-proxy-are-out-of-date"
    "expr" (printf "time() - max by (namespace, node) (max_over_time((time() - %s)[15m:15s])) < 900" (printf $aboutNode "herald_kube_proxy_failure_age_seconds" $own))
    "message" "In the last 15 minutes, kube-proxy on {{ $labels.node }} said that its rules are out of date. The node keeps its traffic, so connections can fail. Read the log of kube-proxy there")
  (dict "alert" "HeraldAPIServerUnreachable" "summary" "Herald can't reach the API server" "values" .apiServerUnreachable "for" "5m" "see" "herald-cant-reach-the-api-server"
    "expr" (printf "herald_api_fresh{%s} == 0" $own)
    "message" (printf "%s has been unable to reach the API server for more than 5 minutes. Existing VIPs keep working, but changes don't take effect" $where))
}}
{{- $usage := .addressPoolUsage }}
{{- $pools := ternary (printf "%s,pool!~%q" $own $usage.excludePools) $own (not (empty $usage.excludePools)) }}
{{- range $usage.thresholds }}
{{- $percent := int .percent }}
{{- $alerts = append $alerts (dict "alert" (printf "MetalLBAddressPoolUsage%dPercent" $percent) "summary" "An address pool is filling up" "values" (dict "enabled" $usage.enabled "labels" .labels) "see" "the-external-ip-is-pending"
  "expr" (printf "metallb_allocator_addresses_in_use_total{%s} / %s * 100 > %d" $pools $poolSize $percent)
  "message" (printf "Pool {{ $labels.pool }} has more than %d%% of its IPs in use" $percent)) }}
{{- end }}

{{- $rules := list }}
{{- range $alerts }}
{{- if (.values).enabled }}
{{- /* Templates for Alertmanager, Slack, and PagerDuty use summary, description, and runbook_url. MetalLB's alerts have message. */}}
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
  namespace: {{ $.Release.Namespace | quote }}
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
