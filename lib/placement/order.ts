/**
 * The priority of the nodes for a VIP, as in VRRP. Backups take over in this order, a leader hands
 * over when another node has a higher priority, and `kubectl herald` predicts moves with it.
 *
 * The priority isn't one number, but a list of keys, of which the first that differs decides. For
 * example, a node in the VIP's subnet comes before a Ready node outside it, and a Ready node comes
 * before a NotReady one that the user prefers. Between equal nodes, the leader stays.
 */
import type { Candidate } from "./eligibility.ts";

/** Everything that decides the priority of an eligible node for a VIP. */
export interface Priority extends Candidate {
  /** How well the node's interfaces reach the VIP's network. Higher is better. */
  readonly interfaceScore: number;
  readonly isReady: boolean;
  readonly isLeader: boolean;
}

/** How to decide between nodes that are equally suitable and equally preferred. */
export interface OrderOptions {
  /** Whether the leader comes first among equals. Otherwise, each VIP returns to its first node. */
  readonly isSticky: boolean;
  /**
   * The node's position when the nodes are sorted by MetalLB's hash. It's called only to break a
   * tie, because hashing takes time.
   */
  rankOf(node: string): number;
}

/** Compares two nodes for a VIP. Negative if `a` has the higher priority. 0 for the same node. */
export function comparePriorities(a: Priority, b: Priority, options: OrderOptions): number {
  return (
    compareSuitability(a, b) ||
    b.score - a.score ||
    (options.isSticky ? compareStability(a, b) : 0) ||
    options.rankOf(a.node) - options.rankOf(b.node)
  );
}

/**
 * Compares only how well two nodes can serve the VIP's clients, which are the first keys of the
 * priority. Negative if `a` is more suitable. The user's preference and the hash are left out.
 */
export function compareSuitability(a: Priority, b: Priority): number {
  return (
    b.interfaceScore - a.interfaceScore ||
    (a.servingPenalty ?? 0) - (b.servingPenalty ?? 0) ||
    trueLast(a.isTerminating, b.isTerminating) ||
    trueFirst(a.isReady, b.isReady) ||
    trueLast(a.isLastResort, b.isLastResort) ||
    trueLast(a.isCordoned, b.isCordoned)
  );
}

/**
 * Compares two nodes by how few moves of the VIP they cause, because each move cuts connections.
 * The leader comes first, and a node whose pods are about to be replaced comes last.
 */
function compareStability(a: Priority, b: Priority): number {
  return trueFirst(a.isLeader, b.isLeader) || trueLast(a.isOutdated, b.isOutdated);
}

function trueFirst(a: boolean, b: boolean): number {
  return Number(b) - Number(a);
}

function trueLast(a = false, b = false): number {
  return Number(a) - Number(b);
}
