{{/* Checks of the value layer2Addresses. The controller's parser is parseIpRange in lib/net/ip-address.ts. */}}

{{- define "herald.refuseMalformedRanges" -}}
{{- range .Values.layer2Addresses -}}
{{- if not (include "herald.isRange" .) -}}
{{- $cause := "" -}}
{{- with regexFind "[^ -~]" . -}}
{{- $kind := ternary "an en dash or a similar dash instead of \"-\"" "which is invisible or isn't ASCII" (regexMatch "[\\p{Pd}\u2212]" .) -}}
{{- $cause = printf ", because it contains %+q, %s" . $kind -}}
{{- end -}}
{{- fail (printf "\n\nvalues: %+q in layer2Addresses isn't a range of IP addresses%s. Write the lowest and the highest address in full, as in 192.168.1.240-192.168.1.250, or a CIDR block, as in 192.168.1.240/29." . $cause) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Empty unless this text is a range, a CIDR block, or one address. */}}
{{- define "herald.isRange" -}}
{{- $parts := regexSplit " *- *|/" . -1 -}}
{{- $first := include "herald.sortableIp" (first $parts) -}}
{{- if or (not $first) (gt (len $parts) 2) -}}
{{- else if contains "/" . -}}
{{- $bits := ternary 128 32 (contains ":" .) -}}
{{- if and (regexMatch "^[0-9]{1,3}$" (last $parts)) (le (atoi (last $parts)) $bits) -}}true{{- end -}}
{{- else -}}
{{- $last := include "herald.sortableIp" (last $parts) -}}
{{- if and (eq (len $first) (len $last)) (le $first $last) -}}true{{- end -}}
{{- end -}}
{{- end -}}

{{/* An IP address as 8 or 32 hexadecimal digits. Empty if the text isn't one. */}}
{{- define "herald.sortableIp" -}}
{{- $octet := "(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])" -}}
{{- $groups := "([0-9a-f]{1,4}(:[0-9a-f]{1,4})*)?" -}}
{{- if regexMatch (printf "^%s([.]%s){3}$" $octet $octet) . -}}
{{- range splitList "." . }}{{ printf "%02x" (atoi .) }}{{ end -}}
{{- else if regexMatch (printf "^%s(::%s)?$" $groups $groups) (lower .) -}}
{{- $omitted := sub 8 (len (compact (splitList ":" .))) | int -}}
{{- if ternary (gt $omitted 0) (eq $omitted 0) (contains "::" .) -}}
{{- range lower . | replace "::" (print ":" (repeat $omitted "0:")) | splitList ":" | compact }}{{ printf "%04s" . }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}
