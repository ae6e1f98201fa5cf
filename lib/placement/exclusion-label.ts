/**
 * The label that keeps load balancer traffic away from a node. `false` includes the node, as for
 * the service controller of Kubernetes, and any other value excludes it.
 *
 * kubeadm and Talos give every control plane node the label with an empty value, which leaves the
 * traffic to the workers. In layer 2 mode, such a node is the last resort. With BGP, it advertises
 * no routes, even in a cluster without workers. An exception for such clusters would withdraw all
 * routes as soon as another Node registers, which a router may not even know.
 */
import type { Labels } from "../config/config.ts";

/** The standard label that keeps load balancer traffic away from a node. */
export const EXCLUDE_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers";
/** The standard label that marks a control plane node. */
export const CONTROL_PLANE_LABEL = "node-role.kubernetes.io/control-plane";

/** The spellings of false that Go's `strconv.ParseBool` accepts, and so Kubernetes too. */
const FALSE = /^(false|False|FALSE|f|F|0)$/;

/** The speaker's setting that decides whether the exclusion label applies. */
export interface ExclusionOptions {
  /** Include nodes with the label, whatever its value. */
  readonly ignoreExcludeLb: boolean;
}

/** Whether the labels of a node exclude it. In layer 2 mode, `isLastResort` overrides this. */
export function isExcluded(labels: Labels, options: ExclusionOptions): boolean {
  const value = labels[EXCLUDE_LABEL];
  if (value === undefined || options.ignoreExcludeLb) return false;
  return !FALSE.test(value);
}

/** Whether the node leads a VIP in layer 2 mode only while no other node can. */
export function isLastResort(labels: Labels, { ignoreExcludeLb }: ExclusionOptions): boolean {
  const isControlPlane = labels[CONTROL_PLANE_LABEL] !== undefined;
  return isControlPlane && labels[EXCLUDE_LABEL] === "" && !ignoreExcludeLb;
}
