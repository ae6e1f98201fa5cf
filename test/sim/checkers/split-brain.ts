/** The checker for split brain, in which two nodes answer for one VIP. */

import type { Checker, ClusterState } from "../cluster-state.ts";
import { type NodeId, nodeName } from "../events.ts";
import type { SimNode } from "../node.ts";

/**
 * The longest split brain between two nodes that reach each other directly, without packet loss.
 * Each node probes the dead members that it observes in every interval, so the sides of a partition
 * usually find each other within a second. Then they pull each other's claims.
 */
export const OVERLAP_BOUND_MS = 2000;
/**
 * The longest split brain between two nodes that reach each other only through a third speaker, by
 * indirect probes and push-pull.
 */
export const RELAYED_OVERLAP_BOUND_MS = 3000;
/** The longest split brain while packets are lost, so that each step can need several attempts. */
export const LOSSY_OVERLAP_BOUND_MS = 3000;

/** Two nodes that both answer for a VIP. */
interface LeaderPair {
  readonly address: string;
  readonly left: NodeId;
  readonly right: NodeId;
}

function boundMs(isLossy: boolean, isDirect: boolean): number {
  if (isLossy) return LOSSY_OVERLAP_BOUND_MS;
  return isDirect ? OVERLAP_BOUND_MS : RELAYED_OVERLAP_BOUND_MS;
}

/**
 * Checks that a split brain ends within a limited time if its two leaders can learn of each other.
 * They can if packets get through between them in both directions, or between each of them and a
 * third speaker. The time counts only while both leaders answer and such a path exists.
 */
export class SplitBrainChecker implements Checker {
  readonly invariant = "no two leaders that can learn of each other";
  /** The longest split brain so far on a direct path without packet loss. */
  longestMs = 0;
  /** The longest split brain so far during which packets were lost. */
  longestLossyMs = 0;
  /** Number of split brains that were timed. */
  checks = 0;
  readonly #since = new Map<string, number>();
  /** When the links last lost packets. */
  #lossyAt = Number.NEGATIVE_INFINITY;

  tick(cluster: ClusterState): void {
    if (cluster.loss > 0) this.#lossyAt = cluster.now;
    const present = new Set<string>();
    for (const address of cluster.splitBrainVips()) {
      const leaders = [...cluster.leaders(address)].filter(
        (node) => cluster.nodes[node]?.answerFor(address) === node,
      );
      for (const [index, left] of leaders.entries()) {
        for (const right of leaders.slice(index + 1)) {
          this.#checkPair(cluster, { address, left, right }, present);
        }
      }
    }
    for (const key of this.#since.keys()) if (!present.has(key)) this.#since.delete(key);
  }

  #checkPair(
    cluster: ClusterState,
    { address, left, right }: LeaderPair,
    present: Set<string>,
  ): void {
    const isDirect = cluster.areConnected(left, right);
    const isRelay = ({ id, state, isSettled }: SimNode): boolean =>
      state === "running" &&
      isSettled &&
      cluster.areConnected(id, left) &&
      cluster.areConnected(id, right);
    if (!isDirect && !cluster.nodes.some(isRelay)) return;
    const path = isDirect ? "direct" : "relayed";
    const key = `${path} ${address} ${Math.min(left, right)} ${Math.max(left, right)}`;
    present.add(key);
    const since = this.#since.get(key);
    if (since === undefined) {
      this.#since.set(key, cluster.now);
      this.checks += 1;
      return;
    }
    const lasted = cluster.now - since;
    const isLossy = this.#lossyAt >= since;
    if (isLossy) this.longestLossyMs = Math.max(this.longestLossyMs, lasted);
    else if (isDirect) this.longestMs = Math.max(this.longestMs, lasted);
    const bound = boundMs(isLossy, isDirect) + 2 * cluster.transitMs;
    if (lasted > bound) {
      cluster.fail(
        this.invariant,
        `${nodeName(left)} and ${nodeName(right)} have both answered for ${address} ` +
          `for ${lasted.toFixed(0)} ms, at most ${bound.toFixed(0)}`,
      );
    }
  }
}
