/** Why a node answers for an address, in words. The keys are the reasons in a ServiceL2Status. */
export const LEADER_REASONS: Readonly<Record<string, string>> = {
  FirstInRank: "It was the first choice when no node had the address.",
  LeaderDead: "The node that answered before failed.",
  HandedOver: "The node that answered before handed the address over.",
  Resumed: "It answered before its speaker restarted.",
  LeaderNotFresh: "The node that answered before may no longer announce the address.",
  GroupMerged: "It has another address that must be on the same node.",
  InterfacesChanged: "It continues to answer, on other interfaces.",
};
