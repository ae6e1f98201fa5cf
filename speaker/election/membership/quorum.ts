/** The quorum, which decides who keeps a VIP after a split brain. */

import type { Member, Membership } from "./membership.ts";

/**
 * Whether this node reaches more than half of the speakers now, itself included. Speakers that have
 * left don't count. Dead ones do, or else an isolated node would soon be a majority of one.
 *
 * In a large cluster, a node learns of most failures from other nodes, so while it's isolated, most
 * members still seem alive. Therefore, it also needs a majority among the running speakers that it
 * probes itself, which are in `observed`.
 */
export function reachesMajority(membership: Membership, observed: ReadonlySet<string>): boolean {
  if (!membership.isListed) return false;
  const voters = [...membership.all()].filter(({ state }) => state !== "left");
  const sample = voters.filter(({ node, state }) => observed.has(node) && state !== "dead");
  return isMajority(voters) && isMajority(sample);
}

function isMajority(others: readonly Member[]): boolean {
  const alive = others.filter(({ state }) => state === "alive").length;
  return 2 * (alive + 1) > others.length + 1;
}
