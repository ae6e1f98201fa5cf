/**
 * The placement rules of the leader election: which node takes a group of VIPs without a leader,
 * and which one gets it in a handover. The delay by rank works like the skew time of VRRP.
 *
 * The load of a node matters only here and never in the rank. Otherwise, nodes with slightly
 * different information would wait for each other.
 */

/** Delay between two candidates in the order. */
export const TAKE_STEP_MS = 30;
/**
 * Extra delay for all but the first in rank if the address had no leader before. Information from
 * the API server can arrive this much later on some nodes.
 */
export const PLACEMENT_GRACE_MS = 100;
/** Longest wait in steps. Two claims at the same time are better than no claim for a long time. */
export const MAX_STEPS = 32;
/** A node with this many times its fair share takes only what other suitable nodes don't take. */
const CAP_FACTOR = 1.25;

/** Groups that a node takes before it lets other suitable nodes go first. */
export function capOf(groups: number, nodes: number): number {
  return Math.ceil((CAP_FACTOR * groups) / Math.max(1, nodes));
}

/** The nodes that can take a group, in order of rank, with the preference score of each. */
export interface Suitable {
  readonly nodes: readonly string[];
  readonly scores: ReadonlyMap<string, number>;
}

/**
 * How long a suitable node waits, in steps. Nodes with the same score wait in order of rank. Nodes
 * that have reached their cap follow, and then the nodes with the next lower score. No two nodes
 * have the same place, even if only the node itself knows that it has reached its cap.
 */
export function positionOf(node: string, isAtCap: boolean, { nodes, scores }: Suitable): number {
  const equals = nodes.filter((other) => scores.get(other) === scores.get(node));
  const preferred = nodes.indexOf(equals[0] ?? node);
  return 2 * preferred + equals.indexOf(node) + (isAtCap ? equals.length : 0);
}

/**
 * The node that gets a group in a handover: preferred, below its cap, first in rank. Undefined if
 * no node is suitable.
 */
export function successorOf(
  { nodes, scores }: Suitable,
  isAtCap: (node: string) => boolean,
): string | undefined {
  const [first = ""] = nodes;
  const preferred = nodes.filter((node) => scores.get(node) === scores.get(first));
  return preferred.find((node) => !isAtCap(node)) ?? preferred[0];
}

/**
 * True if the score of a node changed that was a candidate before and still is. New and removed
 * candidates don't count, so that a node that joins or returns attracts nothing.
 */
export function hasOtherScores(
  before: ReadonlyMap<string, number>,
  after: ReadonlyMap<string, number>,
): boolean {
  for (const [node, score] of after) if ((before.get(node) ?? score) !== score) return true;
  return false;
}
