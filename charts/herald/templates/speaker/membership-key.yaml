{{- /*
The membership protocol's key, so that speakers start at once. Where no cluster can be asked (helm template, and those who build
on it) it is left out, lest each rendering made another one: the controller makes it, as it does when it is missing for any
other reason. One that is there stays as it is, and is left out too when another than this release has made it.
*/}}
{{- if and .Values.controller.enabled .Values.speaker.enabled (lookup "v1" "Namespace" "" "kube-system") }}
{{- $name := include "herald.secretName" . }}
{{- $present := lookup "v1" "Secret" .Release.Namespace $name }}
{{- if or (not $present) (include "herald.isOwn" (dict "root" . "object" $present)) }}
{{- $new := randBytes 16 | trimSuffix "==" | b64enc }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.speaker.labels" . | nindent 4 }}
type: Opaque
data:
  secretkey: {{ dig "data" "secretkey" $new $present }}
{{- end }}
{{- end }}
