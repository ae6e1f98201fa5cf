/**
 * Decides which of two claims for an address wins. The result is the same on every node. The claim
 * of a node that was cut off from most others always loses, with any term. So addresses that it
 * took while it was alone move nothing.
 */
import type { ClaimEntry } from "./claims-protocol.ts";

/** An entry, and the node whose list contains it. */
export interface NodeClaim {
  readonly node: string;
  readonly boot: number;
  /** The node receives messages from a majority. */
  readonly inMajority: boolean;
  /** A `claim` or a `releasing`. */
  readonly entry: ClaimEntry;
}

/**
 * Negative if `a` wins, positive if `b` wins, and never 0 for two nodes. With `Array.sort`, the
 * best comes first.
 */
export function compareClaims(a: NodeClaim, b: NodeClaim): number {
  const byState = Number(a.entry.state !== "claim") - Number(b.entry.state !== "claim");
  if (byState !== 0) return byState;
  const byMajority = Number(b.inMajority) - Number(a.inMajority);
  if (byMajority !== 0) return byMajority;
  if (a.entry.term !== b.entry.term) return b.entry.term - a.entry.term;
  return a.node < b.node ? -1 : a.node > b.node ? 1 : 0;
}

/** The better of two claims. Undefined means that there is none. */
export function betterClaim(
  a: NodeClaim | undefined,
  b: NodeClaim | undefined,
): NodeClaim | undefined {
  if (a === undefined) return b;
  if (b === undefined) return a;
  return compareClaims(a, b) <= 0 ? a : b;
}
