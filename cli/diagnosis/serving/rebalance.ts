/**
 * Plans `kubectl herald rebalance`: the moves that spread the VIPs evenly over the nodes. It plans
 * as few as possible, because each move breaks connections. VIPs that must have the same leader
 * form a group, and a node's load is the number of groups that it leads.
 */
import type { AddressGroup } from "../../../lib/placement/address-table.ts";
import { shell } from "../../../lib/shell-command.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { describeObstacle, obstaclesFor, whyIneligible } from "./obstacles.ts";
import { pinnedTo, pinsOfGroup, whyNodeAddressStays } from "./pins.ts";

/** The most nodes of which one explanation says why they can't take an address. */
const MAX_OBSTACLES = 2;

/** One planned move: a group of addresses, their Services ("namespace/name"), and the two nodes. */
export interface BalancingMove {
  readonly services: readonly string[];
  readonly addresses: readonly string[];
  readonly from: string;
  readonly to: string;
}

/** A group of addresses that has a leader. */
interface LedGroup extends AddressGroup {
  readonly leader: string;
}

interface Movable extends Pick<BalancingMove, "services" | "addresses"> {
  /** The nodes to which the group can move, because they would keep it and not hand it back. */
  readonly others: readonly string[];
}

/**
 * Returns the moves that balance the VIPs, in the order in which to make them. The addresses of
 * Services with a preferred node stay where they are.
 *
 * @param drained a node that should give all its addresses away. If it's given, no other address
 *   moves
 */
export function planRebalance(view: ClusterView, drained?: string): BalancingMove[] {
  const targets = targetsOf(view);
  // A drained node stays busier than any other, however many groups it gives away.
  const loads = new Map(drained === undefined ? [] : [[drained, Infinity]]);
  const movable = new Map<string, Movable[]>();
  for (const group of ledGroupsOf(view)) {
    const { leader, services, addresses } = group;
    loads.set(leader, (loads.get(leader) ?? 0) + 1);
    if (drained !== undefined && leader !== drained) continue;
    const isNodeAddress = whyNodeAddressStays(leader, addresses, view) !== undefined;
    const isPinned = pinsOfGroup(group, view).length > 0;
    if (isPinned || isNodeAddress || isRestarting(leader, view)) continue;
    const obstacleOf = obstaclesFor(group, view);
    const others = othersOf(group, targets).filter((node) => obstacleOf(node) === undefined);
    movable.set(leader, [...(movable.get(leader) ?? []), { services, addresses, others }]);
  }
  const moves: BalancingMove[] = [];
  for (let move = nextMove(loads, movable); move !== undefined; move = nextMove(loads, movable)) {
    moves.push(move);
  }
  return moves;
}

/** A group of addresses that can't leave a drained node. */
export interface StayingAddresses extends Pick<BalancingMove, "services" | "addresses"> {
  /** The entries of `services` whose preferred node is all that keeps the addresses here. */
  readonly pinned: readonly string[];
  /** Why the plan doesn't move the addresses, and what to do. */
  readonly why: string;
}

/** Returns the addresses that the node still leads after the moves of `plan`, and why. */
export function addressesStayingOn(
  node: string,
  plan: readonly BalancingMove[],
  view: ClusterView,
): StayingAddresses[] {
  const planned = new Set(plan.flatMap(({ addresses }) => addresses));
  const left = ledGroupsOf(view).filter(
    ({ leader, addresses }) => leader === node && !addresses.some((each) => planned.has(each)),
  );
  return left.map((group) => {
    const { services, addresses } = group;
    const why = whyNodeAddressStays(node, addresses, view) ?? whyUnpinnedStays(group, view);
    const pinned = why === undefined ? pinsOfGroup(group, view).map(({ service }) => service) : [];
    return { services, addresses, pinned, why: why ?? "It's pinned." };
  });
}

/** The groups that have a leader, in the order of the address table. */
function ledGroupsOf({ table, leaders }: ClusterView): LedGroup[] {
  return [...new Set(table.rows().map(({ group }) => group))].flatMap((name) => {
    const leader = leaders.get(name);
    const group = table.groupOf(table.servicesOf(name)[0] ?? "");
    return leader === undefined || group === undefined ? [] : { ...group, leader };
  });
}

/** Why the group can't leave its leader even without a pin. Undefined if it can. */
function whyUnpinnedStays(group: LedGroup, view: ClusterView): string | undefined {
  const { leader, services } = group;
  if (isRestarting(leader, view)) {
    return `The speaker of ${leader} isn't ready. Try again when it is.`;
  }
  const targets = targetsOf(view);
  const others = othersOf(group, targets);
  if (others.length === 0) {
    const isOnlyCandidate = group.candidates.every(({ node }) => node === leader);
    const why = isOnlyCandidate
      ? whyIneligible(
          [...targets].filter((node) => node !== leader),
          group,
          view,
        )
      : "";
    if (why !== "") return `No other node can announce it: ${why}.`;
    return "No other eligible node is ready and uncordoned. Check 'kubectl herald status'.";
  }
  const obstacleOf = obstaclesFor(pinnedTo(undefined, group), view);
  const blocked = others.flatMap((node) => {
    const obstacle = obstacleOf(node);
    return obstacle === undefined ? [] : { node, obstacle };
  });
  if (blocked.length < others.length) return undefined;
  for (const { node, obstacle } of blocked) {
    // A pin outweighs all other preferences, and nothing else.
    if (obstacle.kind !== "outranked" || obstacle.key !== "preference") continue;
    const move = shell`kubectl herald move ${services.slice(0, 1)} ${node} --pin`;
    return `An L2Advertisement prefers ${obstacle.by}. To override that, run '${move}'.`;
  }
  return blocked
    .slice(0, MAX_OBSTACLES)
    .map(({ node, obstacle }) => describeObstacle(obstacle, node, group, view))
    .join(" ");
}

/**
 * Whether a leader's speaker seems to be restarting, because it isn't ready although its node is.
 * On a NotReady node, the speaker can run although Kubernetes reports it as not ready.
 */
function isRestarting(leader: string, { cluster: { parts } }: ClusterView): boolean {
  return !parts.speakers.ready.has(leader) && !parts.notReady.has(leader);
}

/**
 * The nodes to which addresses may move: those that are Ready, have a ready speaker and no failing
 * kube-proxy, and aren't cordoned. A cordoned node may be about to stop.
 */
function targetsOf({ snapshot, cluster: { parts, reports } }: ClusterView): Set<string> {
  return new Set(
    snapshot.nodes
      .filter(({ spec }) => spec?.unschedulable !== true)
      .map(({ metadata }) => metadata.name)
      .filter((node) => parts.speakers.ready.has(node) && !parts.notReady.has(node)),
  ).difference(reports.failingKubeProxies);
}

/** The targets that are candidates for the group, apart from its leader. */
function othersOf({ leader, candidates }: LedGroup, targets: ReadonlySet<string>): string[] {
  return candidates.map(({ node }) => node).filter((node) => node !== leader && targets.has(node));
}

/**
 * Picks the next move, and updates `loads` and `movable`. The move takes a group from the busiest
 * node that can give one to a node with at least two groups fewer.
 */
function nextMove(
  loads: Map<string, number>,
  movable: ReadonlyMap<string, Movable[]>,
): BalancingMove | undefined {
  const loadOf = (node: string): number => loads.get(node) ?? 0;
  for (const from of [...movable.keys()].sort((a, b) => loadOf(b) - loadOf(a))) {
    for (const [index, { others, ...group }] of movable.get(from)?.entries() ?? []) {
      const to = others.reduce((best, node) => (loadOf(node) < loadOf(best) ? node : best), from);
      if (to === from || loadOf(to) > loadOf(from) - 2) continue;
      movable.get(from)?.splice(index, 1);
      loads.set(from, loadOf(from) - 1);
      loads.set(to, loadOf(to) + 1);
      return { ...group, from, to };
    }
  }
  return undefined;
}
