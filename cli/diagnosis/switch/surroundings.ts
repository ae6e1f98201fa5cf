/** The objects outside of a snapshot that matter for a switch from MetalLB. */
import type { ConfigMap, CustomResource, KubeObject } from "../../../lib/kube/objects.ts";

/** Each list is empty if the cluster lacks the kind, or if the user may not read it. */
export interface Surroundings {
  /** The DaemonSets in MetalLB's namespace. */
  readonly daemonSets: readonly KubeObject[];
  /** The CRD of IPAddressPool. */
  readonly definitions: readonly KubeObject[];
  /** The ConfigMap `bgpextras`. */
  readonly bgpExtras: readonly ConfigMap[];
  readonly addressPools: readonly CustomResource[];
  readonly frrConfigurations: readonly CustomResource[];
  /** The resources with which k3s installs charts. */
  readonly helmCharts: readonly CustomResource[];
}
