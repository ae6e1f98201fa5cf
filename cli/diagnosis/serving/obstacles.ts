/** What keeps a node from getting a group of VIPs by a planned move, or from keeping it. */

import { describeIneligibility } from "../../../lib/diagnosis/reachability/ineligible-nodes.ts";
import { poolOfService } from "../../../lib/diagnosis/reachability/service-state.ts";
import type { AddressGroup } from "../../../lib/placement/address-table.ts";
import { EXCLUDE_LABEL } from "../../../lib/placement/exclusion-label.ts";
import { advertisementsFor } from "../../../lib/placement/service-pool.ts";
import { shell } from "../../../lib/shell-command.ts";
import { listOf } from "../../../lib/wording.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { LeaderPrediction, type Preemption } from "./leader-prediction.ts";
import { pinsOfGroup } from "./pins.ts";

/** Why a node wouldn't get a group of VIPs, or wouldn't keep it. */
export type Obstacle =
  | { readonly kind: "ineligible" | "down" | "notReady" | "noSpeaker" | "noInterface" }
  | { readonly kind: "kubeProxyFails" }
  | ({ readonly kind: "outranked" } & Preemption);

/** Returns a function that finds the obstacle of a node, or undefined if it has none. */
export function obstaclesFor(
  group: AddressGroup,
  { cluster, leaders, downNodes }: ClusterView,
): (node: string) => Obstacle | undefined {
  const prediction = new LeaderPrediction(group, cluster, leaders.get(group.name));
  const candidates = new Set(group.candidates.map(({ node }) => node));
  const contenders = new Set(prediction.contenders);
  return (node) => {
    if (!candidates.has(node)) return { kind: "ineligible" };
    if (downNodes.has(node)) return { kind: "down" };
    if (cluster.parts.notReady.has(node)) return { kind: "notReady" };
    if (!cluster.parts.speakers.ready.has(node)) return { kind: "noSpeaker" };
    if (cluster.reports.failingKubeProxies.has(node)) return { kind: "kubeProxyFails" };
    if (!contenders.has(node)) return { kind: "noInterface" };
    const preemption = prediction.preemptionOf(node);
    return preemption && { kind: "outranked", ...preemption };
  };
}

/** Says why the node can't have the group, and what to do about it. */
export function describeObstacle(
  obstacle: Obstacle,
  node: string,
  group: AddressGroup,
  view: ClusterView,
): string {
  const addresses = listOf(group.addresses);
  const cannot = (why: string): string => `${node} can't announce ${addresses}: ${why}.`;
  const cannotTake = `${node} can't take over ${addresses}: the node is`;
  switch (obstacle.kind) {
    case "ineligible":
      return cannot(whyIneligible([node], group, view));
    case "down":
      return `${cannotTake} down. Choose another node, or check its power and its network.`;
    case "notReady":
      return (
        `${cannotTake} NotReady. Choose another node, ` +
        `or check it with '${shell`kubectl describe node ${node}`}'.`
      );
    case "kubeProxyFails":
      return (
        `${node} can't take over ${addresses}: its kube-proxy says that its rules are out of ` +
        "date. Choose another node, or read the log of kube-proxy there."
      );
    case "noSpeaker":
      return cannot("no speaker is ready there");
    case "noInterface":
      return cannot("it has no usable interface that the L2Advertisement allows");
    case "outranked":
      break;
  }
  const yields = `${obstacle.by} would take ${addresses} from ${node} at once, because`;
  const pin = `To make ${node} the Service's preferred node, add --pin.`;
  switch (obstacle.key) {
    case "interface":
      return `${yields} ${node} isn't in the VIP's subnet.`;
    case "servingPenalty":
      return cannot(
        whyIneligible([node], group, view) ||
          `the pods on ${node} lack a port or an IP family that those on another node have`,
      );
    case "terminating":
      return cannot(`the pods on ${node} are terminating`);
    case "lastResort":
      return (
        `${yields} ${node} is a control plane node that leads only as a last resort. ` +
        `To let it lead like a worker, set its label ${EXCLUDE_LABEL} to false.`
      );
    case "cordoned":
      return `${yields} ${node} is cordoned. Uncordon it first, or choose another node.`;
    case "preference": {
      const pinned = pinsOfGroup(group, view).find((each) => each.node === obstacle.by);
      const cause = pinned && `${pinned.service} is pinned to ${pinned.node}`;
      return `${yields} ${cause ?? "an L2Advertisement prefers it"}. ${pin}`;
    }
    // Only the rank is left, because the node is Ready, and counts as the leader.
    case "ready":
    case "leader":
    case "outdated":
    case "rank":
      return `${yields} the speakers fail back to the highest-ranked node. ${pin}`;
  }
}

/** Says why the nodes can't announce some of the Services that move together. Empty if they can. */
export function whyIneligible(
  names: readonly string[],
  group: AddressGroup,
  { services, cluster }: ClusterView,
): string {
  const { config, nodes } = cluster.parts;
  const named = nodes.filter(({ name }) => names.includes(name));
  const causes = group.services.flatMap((key) => {
    const entry = services.get(key);
    const pool = entry === undefined ? undefined : poolOfService(entry.info, cluster);
    if (entry === undefined || pool === undefined) return [];
    const layer2 = advertisementsFor(entry.info, pool, config.l2Advertisements);
    const text = describeIneligibility(named, {
      service: entry.info,
      serving: entry.serving,
      advertisements: { layer2, bgp: [] },
      settings: cluster.coverage.options,
    });
    return text === "" ? [] : { key, text };
  });
  return [...Map.groupBy(causes, ({ text }) => text)]
    .map(([text, some]) =>
      some.length === group.services.length
        ? text
        : `for ${listOf(some.map(({ key }) => key))} on that IP, ${text}`,
    )
    .join("; ");
}
