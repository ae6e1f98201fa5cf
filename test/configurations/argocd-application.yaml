# ArgoCD renders the chart without a cluster, and compares the result with what is there.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: metallb
  namespace: argocd
spec:
  project: default
  destination: {server: https://kubernetes.default.svc, namespace: metallb-system}
  source:
    chart: herald
    repoURL: registry.example.com/charts
    targetRevision: 0.3.0
    helm:
      releaseName: metallb
      valuesObject:
        loadBalancerClass: ""
        frrk8s: {enabled: false}
        speaker:
          frr: {enabled: false}
          ignoreExcludeLB: true
          nodeSelector: {kubernetes.io/os: linux}
        controller:
          podAnnotations: {linkerd.io/inject: disabled}
  syncPolicy:
    automated: {prune: true, selfHeal: true}
    syncOptions: [CreateNamespace=true, ServerSideApply=true]
