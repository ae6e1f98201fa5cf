{{/*
Refuses to delete the user's resources. They can be part of the release: in a chart that depends on MetalLB's, or in
the value extraDeploy of Bitnami's chart. A parent chart keeps its own templates, but not that value.
*/}}
{{- define "herald.refuseDeletions" -}}
{{- /* Argo CD renders the chart without a cluster, so only the value shows what it would prune. */ -}}
{{- if and .Values.extraDeploy (not (lookup "v1" "Namespace" "" "kube-system")) -}}
{{- fail "\n\nvalues: extraDeploy isn't supported, so a tool such as Argo CD would delete its resources. Annotate them with argocd.argoproj.io/sync-options=Prune=false, and move them to manifests of their own. Then remove the value." -}}
{{- end -}}
{{- if and .Release.IsUpgrade (or .Chart.IsRoot .Values.extraDeploy) -}}
{{- $commands := list -}}
{{- range include "herald.essentialObjects" . | fromJsonArray -}}
{{- if include "herald.isDeletedByUpgrade" (list $ .) -}}
{{- $group := .apiVersion | splitList "/" | initial -}}
{{- $object := printf "%s/%s" (prepend $group (lower .kind) | join ".") .metadata.name -}}
{{- with .metadata.namespace }}{{ $object = printf "%s --namespace %s" $object . }}{{ end -}}
{{- $commands = append $commands (printf "    kubectl annotate %s --overwrite helm.sh/resource-policy=keep" $object) -}}
{{- end -}}
{{- end -}}
{{- with $commands -}}
{{- fail (printf "\n\nNothing was changed.\n\nThis upgrade would delete resources that your Services need, such as an IPAddressPool, because they are part of the release. If the release is your own chart, change its dependency to this chart instead. Otherwise, keep them:\n\n%s\n\nDo the same for anything else that you added to the release, which 'helm get manifest %s --namespace %s' shows. If your values for MetalLB are under the key 'metallb', pass them at the top level. Then try again. From then on, change these resources with kubectl. See %sguides/migrate-from-metallb.md." (uniq . | join "\n") $.Release.Name $.Release.Namespace (include "herald.pages" $)) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The objects in the cluster that Services need for their VIPs, and that this chart doesn't render, as a JSON array. */}}
{{- define "herald.essentialObjects" -}}
{{- /* Only an upgrade from MetalLB searches all namespaces, or else any tenant could block later upgrades with an annotation. */ -}}
{{- $searched := .Release.Namespace -}}
{{- range (lookup "apps/v1" "DaemonSet" .Release.Namespace "").items -}}
{{- if include "herald.isMetalLbSpeakers" . }}{{ $searched = "" }}{{ end -}}
{{- end -}}
{{- $objects := list (lookup "v1" "Namespace" "" .Release.Namespace) -}}
{{- range $kind, $plural := dict "IPAddressPool" "ipaddresspools" "L2Advertisement" "l2advertisements" "BGPAdvertisement" "bgpadvertisements" "BGPPeer" "bgppeers" "BFDProfile" "bfdprofiles" "Community" "communities" -}}
{{- $version := ternary "metallb.io/v1beta2" "metallb.io/v1beta1" (eq $kind "BGPPeer") -}}
{{- if $.Capabilities.APIVersions.Has (print $version "/" $kind) -}}
{{- if not (include "herald.installsCrds" $) -}}
{{- $objects = append $objects (lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" (print $plural ".metallb.io")) -}}
{{- end -}}
{{- range (lookup $version $kind $.Release.Namespace "").items -}}
{{- $objects = append $objects . -}}
{{- with dig "spec" "passwordSecret" "name" "" . -}}
{{- $objects = append $objects (pick (lookup "v1" "Secret" $.Release.Namespace .) "apiVersion" "kind" "metadata") -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- range (lookup "v1" "Service" $searched "").items -}}
{{- if eq .spec.type "LoadBalancer" }}{{ $objects = append $objects . }}{{ end -}}
{{- end -}}
{{- compact $objects | toJson -}}
{{- end -}}
