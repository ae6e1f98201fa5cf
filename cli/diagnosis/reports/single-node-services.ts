/**
 * Finds the Services that become unreachable if one node fails, whatever Herald does. The plugin
 * shows them as advice, not as problems.
 */
import { compareText } from "../../../lib/compare-text.ts";
import { endpointInfo, servingEndpointsOf } from "../../../lib/placement/endpoints.ts";
import { serviceKeyOfSlice } from "../../../lib/placement/object-info.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** A Service of any type whose ready pods are all on one node. */
export interface SingleNodeService {
  /** "namespace/name". */
  readonly service: string;
  readonly node: string;
  /** Whether the Service is a LoadBalancer that Herald handles. */
  readonly hasVip: boolean;
}

/** What the plugin says about Services whose pods are all on one node. */
export const SINGLE_NODE_ADVICE = {
  message:
    "If that node fails, Herald has no other pod to send the traffic to. " +
    "The Service is unreachable until Kubernetes replaces its pods, after more than 5 minutes.",
  nextStep:
    "If the application supports it, run at least two replicas, and spread them over nodes with " +
    "topologySpreadConstraints. Run an ingress controller as a DaemonSet.",
} as const;

/**
 * Returns the Services whose ready pods are all on one node, those with a VIP first. Empty if the
 * cluster has only one node.
 */
export function singleNodeServicesOf({ snapshot, services }: ClusterView): SingleNodeService[] {
  if (snapshot.nodes.length < 2) return [];
  return [...Map.groupBy(snapshot.endpointSlices, serviceKeyOfSlice)]
    .flatMap(([service, slices]) => {
      if (service === undefined) return [];
      const entry = services.get(service);
      const { nodes } = entry?.serving ?? servingEndpointsOf(slices.flatMap(endpointInfo));
      const [node, ...others] = nodes.keys();
      if (node === undefined || others.length > 0) return [];
      return { service, node, hasVip: entry !== undefined };
    })
    .toSorted((a, b) => Number(b.hasVip) - Number(a.hasVip) || compareText(a.service, b.service));
}
