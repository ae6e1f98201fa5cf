/**
 * Diagnoses Services that share an IP and have `externalTrafficPolicy: Local`. If their pods are on
 * different nodes, the IP's traffic can go to a node that has no pod of one of the Services.
 */

import { servesOn } from "../../placement/endpoints.ts";
import { servingPenaltiesOf } from "../../placement/serving-penalty.ts";
import { listOf } from "../../wording.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import { sentRoutes } from "./bgp.ts";
import { type Unreachable, unreachable } from "./result.ts";
import type { ServiceState } from "./service-state.ts";

/**
 * Explains that the traffic of a shared IP goes to a node without a pod of this Service. Undefined
 * if the nodes that get the traffic have such a pod.
 */
export function explainSharedAddress(
  { info, serving, leader }: ServiceState,
  cluster: ClusterInfo,
): Unreachable | undefined {
  if (!info.localTraffic || !info.sharesAddress || !serving.any) return undefined;
  const paths = info.ingress
    .flatMap((ip) => [
      { ip, nodes: leader === undefined ? [] : [leader.node] },
      { ip, nodes: preferredByRouters(ip, cluster) },
    ])
    .filter(({ nodes }) => nodes.length > 0);
  const hasPod = (node: string): boolean => servesOn(node, serving);
  const failing = paths.filter(({ nodes }) => !nodes.some(hasPod));
  const [first] = failing;
  if (first === undefined) return undefined;
  const podNodes = [...serving.nodes.keys()].toSorted();
  if (podNodes.length > 0 && podNodes.every((each) => cluster.parts.notReady.has(each))) {
    const message = `The Service has pods only on nodes that are down: ${listOf(podNodes)}.`;
    return unreachable("NoReadyEndpoint", message, "Start those nodes, or move the pods.");
  }
  const fault = explainMissingPod(first.nodes.slice(0, 1), first.ip ?? "", info);
  return { ...fault, extent: failing.length < paths.length ? "degraded" : undefined };
}

/** Explains that these nodes get the traffic of an IP, but have no pod of the Service. */
export function explainMissingPod(
  nodes: readonly string[],
  ip: string,
  { sharesAddress }: ServiceState["info"],
): Unreachable {
  const [gets, has] = nodes.length === 1 ? ["gets", "has"] : ["get", "have"];
  return unreachable(
    "NoPodOnLeader",
    `${listOf(nodes)} ${gets} the traffic of ${sharesAddress ? "the shared IP " : ""}${ip}, ` +
      `but ${has} no ready pod of this Service, whose externalTrafficPolicy is Local.`,
    sharesAddress
      ? "Of the applications on this IP that have the policy Local, run all but one as " +
          "DaemonSets. Or give this Service its own IP, or the policy Cluster, which hides the " +
          "client's address."
      : "Run a pod there that has an address of each of the Service's IP families.",
  );
}

/** The nodes with the best BGP routes to the IP. The other nodes send backup routes. */
function preferredByRouters(ip: string | undefined, cluster: ClusterInfo): string[] {
  const { localSharers, notReady } = cluster.parts;
  const sharers = (localSharers.get(ip ?? "") ?? []).map(({ info, routes }) => {
    const senders = sentRoutes(routes, [ip], cluster).map(({ node }) => node);
    return {
      seniorityKey: info.seniorityKey,
      nodes: new Set(senders.filter((node) => !notReady.has(node))),
    };
  });
  const all = sharers.flatMap(({ nodes }) => [...nodes]);
  return [...servingPenaltiesOf(all, sharers)]
    .filter(([, servingPenalty]) => servingPenalty === 0)
    .map(([node]) => node);
}
