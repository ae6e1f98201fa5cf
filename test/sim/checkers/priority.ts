/**
 * The checker for the priority of the nodes. It implements the order in
 * docs/contributing/leadership.md a second time, so that it doesn't share the mistakes of the
 * speakers' comparator.
 */

import type { AddressRow } from "../../../lib/placement/address-table.ts";
import { rank } from "../../../lib/placement/rank.ts";
import { HANDOVER_MS, READINESS_DELAY_MS } from "../../../speaker/election/timing.ts";
import type { Checker, ClusterState } from "../cluster-state.ts";
import { type NodeId, nodeName } from "../events.ts";

/**
 * The time after which a change of a Node's readiness must have moved its VIPs. A pause or another
 * handover can come on top of the speakers' own delay.
 */
const COUNTS_AFTER_MS = READINESS_DELAY_MS + 2 * HANDOVER_MS;

/** Checks at the end of a run that no VIP has a candidate that should have preempted its leader. */
export class PriorityChecker implements Checker {
  readonly invariant = "the first node in the order leads in the end";
  /** Number of checked leaders. */
  checks = 0;

  end(cluster: ClusterState): void {
    for (const row of cluster.rows()) {
      for (const leader of cluster.leaders(row.address)) {
        this.checks += 1;
        const first = cluster.nodes.find(({ id }) => mustPreempt(cluster, row, id, leader));
        if (first === undefined) continue;
        cluster.fail(
          this.invariant,
          `${nodeName(leader)} leads ${row.address} instead of ${first.name}`,
        );
      }
    }
  }
}

/**
 * Whether the node should have taken the VIP from the leader by now. A NotReady leader loses for
 * that reason only if its kube-proxy rules are stale, the other node is Ready and its rules
 * aren't stale, and the change of readiness isn't recent.
 */
function mustPreempt(
  cluster: ClusterState,
  row: AddressRow,
  node: NodeId,
  leader: NodeId,
): boolean {
  const { api, now } = cluster;
  const isRecent = (id: NodeId): boolean => {
    const last = api.readinessChanges(id).at(-1);
    return last !== undefined && now - Math.max(last, api.listedAt(leader)) < COUNTS_AFTER_MS;
  };
  const isLeaderReady = api.isReady(leader) || isRecent(leader) || !api.hasStaleRules(leader);
  const isReady =
    api.isReady(node) && !isRecent(node) && (isLeaderReady || !api.hasStaleRules(node));
  return (
    cluster.nodes[node]?.isSettled === true &&
    comesBefore(
      row,
      { id: node, isReady },
      { id: leader, isReady: isLeaderReady || !isReady },
      cluster.failback === "rank",
    )
  );
}

/**
 * Whether the node's priority allows it to take the VIP from a live leader, long after the last
 * fault. That happens with `failback: rank`, when the delay after a change of readiness ends, and
 * if a preferred node had no speaker at the last handover.
 */
export function mayPreempt(
  cluster: ClusterState,
  address: string,
  node: NodeId,
  leader: NodeId,
): boolean {
  const { api, now } = cluster;
  const row = cluster.row(address);
  const hasChanged = (id: NodeId): boolean =>
    // The nodes' clocks can be a little fast.
    api.readinessChanges(id).some((at) => now - at > 0.999 * READINESS_DELAY_MS);
  // A Node that flaps can change again during the handover.
  const isChanging = (id: NodeId): boolean =>
    api.readinessChanges(id).some((at) => now - at < HANDOVER_MS);
  // Most VIPs of a run are in their first minute, so a Node that is Ready again gets them by rank.
  const byRank = cluster.failback === "rank" || hasChanged(node);
  const counts = api.hasStaleRules(leader) && (byRank || hasChanged(leader));
  return (
    row !== undefined &&
    comesBefore(
      row,
      { id: node, isReady: api.isReady(node) || isChanging(node) },
      { id: leader, isReady: !counts || (api.isReady(leader) && !isChanging(leader)) },
      byRank,
    )
  );
}

interface Contender {
  readonly id: NodeId;
  readonly isReady: boolean;
}

/**
 * Whether the node has a higher priority for the VIP than its leader.
 *
 * @param byRank if true, MetalLB's hash decides between equal nodes. Otherwise, the leader stays.
 */
function comesBefore(
  { group, candidates }: AddressRow,
  node: Contender,
  leader: Contender,
  byRank: boolean,
): boolean {
  const ranked = byRank ? rank(group, candidates) : [];
  const [keys, leaderKeys] = [node, leader].map(({ id, isReady }) => {
    const candidate = candidates.find((each) => each.node === nodeName(id));
    if (candidate === undefined) return undefined;
    const { interfaces, isLastResort, isCordoned, score, sharedIpPenalty = 0 } = candidate;
    const suitability = [
      interfaces !== undefined,
      -sharedIpPenalty,
      isReady,
      !isLastResort,
      !isCordoned,
    ];
    return [...suitability.map(Number), score, -ranked.indexOf(candidate.node)];
  });
  if (keys === undefined || leaderKeys === undefined) return keys !== undefined;
  const differences = keys.map((key, index) => key - (leaderKeys[index] ?? 0));
  return (differences.find((difference) => difference !== 0) ?? 0) > 0;
}
