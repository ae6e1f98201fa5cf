/**
 * The order of the nodes for a VIP. Backups take their turns in this order, a leader yields when it
 * isn't first, and `kubectl herald` predicts with it.
 */
import type { Candidate } from "./eligibility.ts";

/** All that decides the place of an eligible node. */
export interface Priority extends Candidate {
  /** How well its interfaces suit the VIP. Higher is better. */
  readonly interfaceScore: number;
  readonly isReady: boolean;
  readonly isLeader: boolean;
}

export interface OrderOptions {
  /** Whether the leader comes first among equals. Otherwise, each VIP returns to its first node. */
  readonly isSticky: boolean;
  /**
   * The node's index in the result of `rank`. Called only to break a tie, because hashing takes
   * time.
   */
  rankOf(node: string): number;
}

/** Negative if `a` comes first. 0 only for the same node. */
export function comparePriorities(a: Priority, b: Priority, options: OrderOptions): number {
  return (
    compareSuitability(a, b) ||
    b.score - a.score ||
    (options.isSticky ? compareStability(a, b) : 0) ||
    options.rankOf(a.node) - options.rankOf(b.node)
  );
}

/** Negative if `a` is better suited to serve clients than `b`, whichever node the user prefers. */
export function compareSuitability(a: Priority, b: Priority): number {
  return (
    b.interfaceScore - a.interfaceScore ||
    (a.tier ?? 0) - (b.tier ?? 0) ||
    trueFirst(a.isReady, b.isReady) ||
    trueLast(a.isLastResort, b.isLastResort) ||
    trueLast(a.isCordoned, b.isCordoned)
  );
}

/**
 * Each move closes connections. So the leader comes first, and a node whose pods are about to be
 * replaced comes last.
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
