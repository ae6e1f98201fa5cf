/** Explains why a node is the leader of a VIP, for `kubectl herald`. */

import type { LeaderChange } from "./speaker-status.ts";

/** The reasons that say that another node was the leader before. */
const MOVES: readonly string[] = ["LeaderDead", "HandedOver", "LeaderNotFresh", "GroupMerged"];

/** Whether the `reason` of a ServiceL2Status says that another node was the leader before. */
export function isMove(reason: string): boolean {
  return MOVES.includes(reason);
}

/** A sentence that says why a VIP moved. Undefined if it didn't move. */
export function describeMove({ reason }: LeaderChange, previous?: string): string | undefined {
  return isMove(reason) ? describeLeaderReason(reason, previous) : undefined;
}

/**
 * A sentence for the `reason` of a ServiceL2Status, or undefined if the reason is unknown.
 *
 * @param previous name of the previous leader
 */
export function describeLeaderReason(
  reason: string | undefined,
  previous = "another node",
): string | undefined {
  switch (reason) {
    case "FirstInRank":
      return "Initial election.";
    case "LeaderDead":
      return `Failed over from ${previous}.`;
    case "HandedOver":
      return `Handed over from ${previous}.`;
    case "LeaderNotFresh":
      return `Moved from ${previous}, because the previous leader is no longer eligible.`;
    case "Resumed":
      return "Resumed after a speaker restart.";
    case "GroupMerged":
      return "Follows another address that must be on the same node.";
    case "InterfacesChanged":
      return "Same leader, on different interfaces.";
    default:
      return undefined;
  }
}
