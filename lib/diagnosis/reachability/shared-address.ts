/**
 * Diagnoses an IP that several applications share with `externalTrafficPolicy: Local`, as Services
 * of their own or as ports of one Service. If their pods are on different nodes, the IP's traffic
 * can go to a node that has no pod of one of them.
 */

import { familyOf } from "../../net/ip-address.ts";
import { inFamily, servesOn } from "../../placement/endpoints.ts";
import { servingPenaltiesOf } from "../../placement/serving-penalty.ts";
import { listOf } from "../../wording.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import { sentRoutes } from "./bgp.ts";
import { describeServicePorts } from "./connection-result.ts";
import { explainAllPodsLost } from "./lost-pods.ts";
import { type Unreachable, unreachable } from "./result.ts";
import { listSlices, type ServiceState } from "./service-state.ts";

/**
 * Explains that the traffic of a shared IP goes to a node without a pod of this Service. Undefined
 * if the nodes that get the traffic have such a pod.
 */
export function explainSharedAddress(
  state: ServiceState,
  cluster: ClusterInfo,
): Unreachable | undefined {
  const { info, serving, leader } = state;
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
  const lost = explainAllPodsLost(state, cluster.parts.notReady);
  if (lost !== undefined) return lost;
  const fault = explainMissingPod(first.nodes.slice(0, 1), first.ip ?? "", info);
  return { ...fault, extent: failing.length < paths.length ? "degraded" : undefined };
}

/** Explains that a node gets the traffic of a port that only pods on other nodes have. */
export function explainUnservedPorts(
  { info, serving, leader, routes }: ServiceState,
  cluster: ClusterInfo,
): Unreachable | undefined {
  for (const ip of info.ingress.filter((each) => each !== undefined)) {
    const { nodes: withReadyPod, portGroups = [] } = inFamily(familyOf(ip), serving);
    if (portGroups.length < 2) continue;
    const senders = info.sharesAddress
      ? preferredByRouters(ip, cluster)
      : sentRoutes(routes, [ip], cluster).map(({ node }) => node);
    const receivers = [...new Set([leader?.node ?? [], senders].flat())].filter(
      (node) => withReadyPod.has(node) && !cluster.parts.notReady.has(node),
    );
    for (const { ports, serving: ofPorts } of portGroups) {
      const lacking = receivers.filter((node) => !servesOn(node, ofPorts)).toSorted();
      if (lacking.length === 0) continue;
      const fault = unreachable(
        "NoPodOnLeader",
        `The traffic of ${ip} arrives at ${listOf(lacking)}, where no ready pod has the ` +
          `targetPort of ${describeServicePorts(ports)}, and the externalTrafficPolicy is Local.`,
        "Unless a rollout is adding that port, give each application a Service and an IP of its " +
          "own, or run pods for all ports on the same nodes.",
        listSlices(info),
      );
      return { ...fault, extent: "degraded" };
    }
  }
  return undefined;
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
