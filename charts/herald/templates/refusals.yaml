{{- include "herald.restoreDefaults" . -}}
{{- include "herald.refusals" . -}}
