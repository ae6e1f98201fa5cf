/**
 * The order of the nodes for a VIP. Backups take their turns in this order, a leader yields when it
 * isn't first, and `kubectl herald` predicts with it.
 */
import type { Candidate } from "./eligibility.ts";

/** All that decides the place of an eligible node. */
export interface Standing extends Candidate {
  /** How well its interfaces suit the VIP. Higher is better. */
  readonly fit: number;
  readonly isReady: boolean;
  readonly isLeader: boolean;
}

export interface Ranking {
  /** Whether the leader comes first among equals. Otherwise, each VIP returns to its first node. */
  readonly isSticky: boolean;
  /**
   * The node's index in the result of `rank`. Called only to break a tie, because hashing takes
   * time.
   */
  placeOf(node: string): number;
}

/** Negative if `a` comes first. 0 only for the same node. */
export function compareStandings(a: Standing, b: Standing, ranking: Ranking): number {
  return (
    compareFitness(a, b) ||
    b.score - a.score ||
    (ranking.isSticky ? compareMoves(a, b) : 0) ||
    ranking.placeOf(a.node) - ranking.placeOf(b.node)
  );
}

/** Negative if `a` is better suited to serve clients than `b`, whichever node the user prefers. */
export function compareFitness(a: Standing, b: Standing): number {
  return (
    b.fit - a.fit ||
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
function compareMoves(a: Standing, b: Standing): number {
  return trueFirst(a.isLeader, b.isLeader) || trueLast(a.isOutdated, b.isOutdated);
}

function trueFirst(a: boolean, b: boolean): number {
  return Number(b) - Number(a);
}

function trueLast(a = false, b = false): number {
  return Number(a) - Number(b);
}
