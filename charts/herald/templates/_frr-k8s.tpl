{{/*
Refuses a switch that would remove frr-k8s while it's in use. It holds the BGP sessions of MetalLB 0.16, so keeping
MetalLB's speakers doesn't keep the routes. In layer 2 mode, it runs too, but has no routers.
*/}}
{{- define "herald.refuseLossOfFrrK8s" -}}
{{- $daemonSets := (lookup "apps/v1" "DaemonSet" .Release.Namespace "").items -}}
{{- $replacesFrrK8s := false -}}
{{- range $daemonSets -}}
{{- if and (include "herald.isMetalLbSpeakers" .) (not ($.Values.frrk8s).external) }}{{ $replacesFrrK8s = true }}{{ end -}}
{{- end -}}
{{- /* A parent chart can have frr-k8s as a dependency of its own, which stays in the release. */ -}}
{{- $deletesFrrK8s := false -}}
{{- if and .Release.IsUpgrade (or .Chart.IsRoot $replacesFrrK8s) -}}
{{- $parts := list (lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "frrconfigurations.frrk8s.metallb.io") -}}
{{- range $daemonSets -}}
{{- if eq (dig "metadata" "labels" "app.kubernetes.io/component" "" .) "frr-k8s" }}{{ $parts = append $parts . }}{{ end -}}
{{- end -}}
{{- range compact $parts -}}
{{- if include "herald.isDeletedByUpgrade" (list $ .) }}{{ $deletesFrrK8s = true }}{{ end -}}
{{- end -}}
{{- end -}}

{{- $usesBgp := false -}}
{{- $own := list -}}
{{- if and (or $replacesFrrK8s $deletesFrrK8s) (.Capabilities.APIVersions.Has "frrk8s.metallb.io/v1beta1/FRRConfiguration") -}}
{{- /* Deleting a CRD deletes its objects in all namespaces. */ -}}
{{- range (lookup "frrk8s.metallb.io/v1beta1" "FRRConfiguration" (ternary "" .Release.Namespace $deletesFrrK8s) "").items -}}
{{- if or (dig "spec" "bgp" "routers" "" .) (dig "spec" "raw" "rawConfig" "" .) -}}
{{- $usesBgp = true -}}
{{- /* Each of MetalLB's speakers writes one that selects its node, named metallb-NODE. */ -}}
{{- $node := dig "spec" "nodeSelector" "matchLabels" "kubernetes.io/hostname" "" . -}}
{{- if ne .metadata.name (print "metallb-" $node) }}{{ $own = append $own (printf "%s/%s" .metadata.namespace .metadata.name) }}{{ end -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- $guide := print (include "herald.pages" .) "guides/migrate-from-metallb.md#switch-step-by-step" -}}
{{- with $own -}}
{{- fail (printf "\n\nNothing was changed.\n\nHerald doesn't read FRRConfiguration resources, so these would stop working: %s.\nIf you need them, stay with MetalLB, and undo any steps of the switch that you have taken. Otherwise, delete them, and follow %s." (join ", " .) $guide) -}}
{{- end -}}
{{- if and $deletesFrrK8s (.Capabilities.APIVersions.Has "metallb.io/v1beta2/BGPPeer") -}}
{{- if (lookup "metallb.io/v1beta2" "BGPPeer" .Release.Namespace "").items }}{{ $usesBgp = true }}{{ end -}}
{{- end -}}
{{- if and $deletesFrrK8s $usesBgp -}}
{{- fail (printf "\n\nNothing was changed.\n\nThis upgrade would delete frr-k8s, and with it your BGP sessions, before Herald's speakers are ready. With BGP, install Herald as a release of its own instead: follow %s.\nHerald doesn't read FRRConfiguration resources, so stay with MetalLB if you have written your own." $guide) -}}
{{- end -}}
{{- end -}}
