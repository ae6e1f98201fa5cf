/** Ends a split brain: decides which of two leaders keeps a VIP. The two never both yield. */

import type { LeaderIdentity } from "../../layer2/probe-token.ts";
import type { Claim } from "../messages/message.ts";

/**
 * The term of a provisional claim, which a node makes while it's isolated or in a minority. Such a
 * claim loses to every other one, so after the reboot of a switch, the VIPs stay with their former
 * leaders.
 */
export const PROVISIONAL_TERM = 0;

/** A claim, and the node that makes it. */
export interface NodeClaim extends Pick<Claim, "state" | "term" | "successor"> {
  readonly node: string;
  readonly hasQuorum: boolean;
}

/**
 * Whether claim `a` wins against `b`, between members that see each other's claims. A leader beats
 * one that is releasing, and a real claim a provisional one. Then the node with a quorum wins, then
 * the higher term, and then the lower name.
 */
export function beats(a: NodeClaim, b: NodeClaim): boolean {
  const isReleasing = a.state === "releasing";
  if (isReleasing !== (b.state === "releasing")) return !isReleasing;
  const isProvisional = a.term === PROVISIONAL_TERM;
  if (isProvisional !== (b.term === PROVISIONAL_TERM)) return !isProvisional;
  if (a.hasQuorum !== b.hasQuorum) return a.hasQuorum;
  if (a.term !== b.term) return a.term > b.term;
  return a.node < b.node;
}

/**
 * Whether this leader yields to another leader that it knows only from ARP or NDP. A leader that is
 * unsure yields. Otherwise, the leader with a quorum stays, then the one that reaches the API
 * server, and then the one with the lower MAC address. Both can have a quorum if one of them hasn't
 * heard of a new node.
 */
export function yieldsTo(own: LeaderIdentity, other: LeaderIdentity): boolean {
  if ((own.isUnsure === true) !== (other.isUnsure === true)) return own.isUnsure === true;
  if (own.hasQuorum !== other.hasQuorum) return !own.hasQuorum;
  return own.isSynced === other.isSynced ? other.mac < own.mac : other.isSynced;
}
