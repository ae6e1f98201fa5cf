apiVersion: v2
name: herald
description: A load balancer for bare-metal Kubernetes clusters, compatible with MetalLB
type: application
# Both are the version in package.json. A test compares them.
version: 0.3.0
appVersion: 0.3.0
kubeVersion: ">=1.30.0-0"
keywords: [load-balancer, bare-metal, layer2, arp, metallb]
maintainers:
  - name: The maintainers of Herald
# For Artifact Hub. scripts/package adds the addresses and the changes of a release.
annotations:
  artifacthub.io/category: networking
  artifacthub.io/license: Apache-2.0
  artifacthub.io/prerelease: "true"
