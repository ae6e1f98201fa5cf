/**
 * At the end of a run, each VIP is on the first node in the order. The keys are those of
 * docs/contributing/leadership.md, and don't come from the speakers' comparator.
 */

import type { AddressRow } from "../../../lib/placement/address-table.ts";
import { rank } from "../../../lib/placement/rank.ts";
import { HANDOVER_MS, READINESS_DELAY_MS } from "../../../speaker/election/timing.ts";
import type { Checker, ClusterState } from "../cluster-state.ts";
import { type NodeId, nodeName } from "../events.ts";

/** A change of readiness has its effect after this time. A pause or a handover can delay it. */
const COUNTS_AFTER_MS = READINESS_DELAY_MS + 2 * HANDOVER_MS;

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
 * Readiness counts against a leader only if its rules are stale, the other node's rules aren't, and
 * the change isn't recent.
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
  const isReady = api.isReady(node) && !isRecent(node);
  return (
    cluster.nodes[node]?.isSettled === true &&
    comesBefore(
      row,
      { id: node, isReady: isReady && (isLeaderReady || !api.hasStaleRules(node)) },
      { id: leader, isReady: isLeaderReady },
      cluster.failback === "rank",
    )
  );
}

/**
 * Whether the order lets the node take the VIP from a live leader long after the last failure. It
 * does with `failback: rank`, when a change of readiness begins to count, and if a preferred node
 * had no speaker at the last handover.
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

/** @param byRank among equals, the rank decides. Otherwise, the leader stays. */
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
