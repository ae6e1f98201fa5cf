{{- /*
The key for traffic between speakers, so that they start at once. It's a hook and not a part of the release, because a rollback
would otherwise undo a key rotation. Without a cluster to query, as in "helm template", each rendering would have another key.
The controller then creates the Secret.
*/}}
{{- $name := include "herald.secretName" . }}
{{- $hasCluster := lookup "v1" "Namespace" "" "kube-system" }}
{{- if and .Values.speaker.enabled $hasCluster (not (lookup "v1" "Secret" .Release.Namespace $name)) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "herald.speaker.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
type: Opaque
data:
  secretkey: {{ randBytes 16 | trimSuffix "==" | b64enc }}
{{- end }}
