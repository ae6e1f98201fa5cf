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

/**
 * The keys of the priority. A comparison returns the number of the key that decides, with a sign.
 * A table of functions instead would double the time of a sort.
 */
const KEY = {
  interface: 1,
  servingPenalty: 2,
  terminating: 3,
  ready: 4,
  lastResort: 5,
  cordoned: 6,
  preference: 7,
  leader: 8,
  outdated: 9,
  rank: 10,
} as const;

/** The name of a key of the priority. */
export type PriorityKey = keyof typeof KEY;

/** Compares two nodes for a VIP. Negative if `a` has the higher priority. 0 for the same node. */
export function comparePriorities(a: Priority, b: Priority, options: OrderOptions): number {
  return (
    compareSuitability(a, b) ||
    KEY.preference * Math.sign(b.score - a.score) ||
    (options.isSticky ? compareStability(a, b) : 0) ||
    KEY.rank * Math.sign(options.rankOf(a.node) - options.rankOf(b.node))
  );
}

/** The key that decides which of two different nodes has the higher priority. */
export function decidingKey(a: Priority, b: Priority, options: OrderOptions): PriorityKey {
  const number = Math.abs(comparePriorities(a, b, options));
  return (Object.keys(KEY) as PriorityKey[]).find((key) => KEY[key] === number) ?? "rank";
}

/**
 * Compares only how well two nodes can serve the VIP's clients, which are the first keys of the
 * priority. Negative if `a` is more suitable. The user's preference and the hash are left out.
 */
export function compareSuitability(a: Priority, b: Priority): number {
  return (
    KEY.interface * Math.sign(b.interfaceScore - a.interfaceScore) ||
    KEY.servingPenalty * Math.sign((a.servingPenalty ?? 0) - (b.servingPenalty ?? 0)) ||
    KEY.terminating * trueLast(a.isTerminating, b.isTerminating) ||
    KEY.ready * trueFirst(a.isReady, b.isReady) ||
    KEY.lastResort * trueLast(a.isLastResort, b.isLastResort) ||
    KEY.cordoned * trueLast(a.isCordoned, b.isCordoned)
  );
}

/**
 * Compares two nodes by how few moves of the VIP they cause, because each move cuts connections.
 * The leader comes first, and a node whose pods are about to be replaced comes last.
 */
function compareStability(a: Priority, b: Priority): number {
  return (
    KEY.leader * trueFirst(a.isLeader, b.isLeader) ||
    KEY.outdated * trueLast(a.isOutdated, b.isOutdated)
  );
}

function trueFirst(a: boolean, b: boolean): number {
  return Number(b) - Number(a);
}

function trueLast(a = false, b = false): number {
  return Number(a) - Number(b);
}
