/** Explains why a node is the leader of a VIP, for events and for `kubectl herald`. */

/** Stands for a previous leader whose name isn't known. */
export const ANOTHER_NODE = "another node";

/**
 * A sentence for the `reason` of a ServiceL2Status, or "" if the reason is unknown.
 *
 * @param previous name of the previous leader
 */
export function describeLeaderReason(reason: string, previous = ANOTHER_NODE): string {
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
      return "";
  }
}
