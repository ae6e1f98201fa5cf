/**
 * Which moves spread the addresses evenly over the nodes. There are as few as possible, because
 * each one breaks connections.
 */
import type { AddressRow } from "../../placement/address-table.ts";
import type { Candidate } from "../../placement/eligibility.ts";
import type { ClusterView } from "../cluster/cluster-view.ts";

/** Addresses that move together, and their Services ("namespace/name"). */
export interface BalancingMove {
  readonly services: readonly string[];
  readonly addresses: readonly string[];
  readonly from: string;
  readonly to: string;
}

interface Movable extends Pick<BalancingMove, "services" | "addresses"> {
  /** Other nodes that rank at least as high as the leader. */
  readonly others: readonly string[];
}

/**
 * The moves in their order. The addresses of Services with a preferred node stay where they are.
 *
 * @param drained a node that should give all its addresses away. Then nothing else moves
 */
export function planRebalance(view: ClusterView, drained?: string): BalancingMove[] {
  const others =
    view.cluster.parts.speakers.failback === "rank"
      ? []
      : view.table.rows().filter(({ order }) => order === undefined);
  // Balance next hops separately. Otherwise, a node that returns could get all of them, and with
  // them all traffic of a router.
  return [...planNextHops(view, drained), ...planMoves(others, view, drained)];
}

/** The moves of next hops. */
export function planNextHops(view: ClusterView, drained?: string): BalancingMove[] {
  const nextHops = view.table.rows().filter(({ order }) => order !== undefined);
  return planMoves(nextHops, view, drained);
}

function planMoves(
  all: readonly AddressRow[],
  { snapshot, table, leaders, services, cluster }: ClusterView,
  drained: string | undefined,
): BalancingMove[] {
  const { ready } = cluster.parts.speakers;
  // A cordoned node may be about to stop.
  const cordoned = new Set(
    snapshot.nodes
      .filter(({ spec }) => spec?.unschedulable === true)
      .map(({ metadata }) => metadata.name),
  );
  const loads = new Map([...ready].map((node) => [node, node === drained ? Infinity : 0]));
  const movable = new Map<string, Movable[]>();
  for (const [group, rows] of Map.groupBy(all, (row) => row.group)) {
    const leader = leaders.get(group) ?? "";
    loads.set(leader, (loads.get(leader) ?? 0) + 1);
    if (drained !== undefined && leader !== drained) continue;
    const addresses = rows.map(({ address }) => address).sort();
    const together = [...new Set(addresses.flatMap((address) => table.servicesOf(address)))].sort();
    const isPinned = together.some((key) => services.get(key)?.info.preferredNode !== undefined);
    if (isPinned || !ready.has(leader)) continue;
    const others = alternativesTo(leader, rows[0]?.candidates ?? []).filter(
      (node) => ready.has(node) && !cordoned.has(node) && !cluster.parts.notReady.has(node),
    );
    movable.set(leader, [
      ...(movable.get(leader) ?? []),
      { services: together, addresses, others },
    ]);
  }
  const moves: BalancingMove[] = [];
  for (let move = nextMove(loads, movable); move !== undefined; move = nextMove(loads, movable)) {
    moves.push(move);
  }
  return moves;
}

function alternativesTo(leader: string, candidates: readonly Candidate[]): string[] {
  const own = candidates.find(({ node }) => node === leader)?.score ?? 0;
  return candidates
    .filter(({ node, score }) => node !== leader && score >= own)
    .map(({ node }) => node);
}

/**
 * The next move from the node with the most addresses that can give one to a node with at least two
 * fewer.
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
