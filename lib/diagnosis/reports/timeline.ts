/** The failover history: when nodes became the leader of a Service, and why. */
import { ANOTHER_NODE, describeLeaderReason } from "../../placement/leader-reasons.ts";

export interface TimelineEntry {
  /** RFC 3339. */
  readonly at: string;
  /** "namespace/name". */
  readonly service: string;
  /** The previous leader. Absent if there was none, or if it isn't known. */
  readonly from?: string;
  /** The new leader. */
  readonly to: string;
  /** As in a ServiceL2Status, such as "LeaderDead" or "HandedOver". */
  readonly reason: string;
  /** After a failover: at most this long, no node answered ARP and NDP for the VIP. */
  readonly interruptionMs?: number;
  /** What happened, and why. */
  readonly message: string;
}

/** The events of a Service, the oldest first. */
type History = readonly { readonly at: string; readonly message: string }[];

interface LeaderChange {
  readonly at: string;
  readonly node: string;
  /** "" if no other node was the leader before. */
  readonly cause: string;
}

/** The event of a new leader. The cause follows if another node was the leader before. */
const ANNOUNCING = /^announcing from node "([^"]*)" with protocol "layer2"(?:\. (.*))?$/s;

/** From the speakers' events, the newest first. Kubernetes deletes events after an hour. */
export function timelineOf(
  services: readonly { readonly service: string; readonly history: History }[],
): TimelineEntry[] {
  const entries = services.flatMap(({ service, history }) => {
    const changes = leaderChangesIn(history);
    return changes.map((change, index) => ({
      at: change.at,
      service,
      ...detailsOf(change, changes[index - 1]?.node),
      message: describeChange(change, changes[index - 1]?.node),
    }));
  });
  return entries.sort((a, b) => Date.parse(b.at) - Date.parse(a.at));
}

/**
 * The node that announced the Service before `leader`. A ServiceL2Status doesn't name it, so it
 * comes from the events. Undefined if they have expired.
 */
export function previousLeader(history: History, leader: string): string | undefined {
  return leaderChangesIn(history).findLast(({ node }) => node !== leader)?.node;
}

function leaderChangesIn(history: History): LeaderChange[] {
  return history.flatMap(({ at, message }) => {
    const [, node, cause = ""] = ANNOUNCING.exec(message) ?? [];
    return node === undefined ? [] : [{ at, node, cause }];
  });
}

function detailsOf(
  { node, cause }: LeaderChange,
  previous: string | undefined,
): Pick<TimelineEntry, "from" | "to" | "reason" | "interruptionMs"> {
  const reasons = ["LeaderDead", "HandedOver", "LeaderNotFresh", "GroupMerged"];
  const reason = reasons.find((each) => cause.startsWith(describeLeaderReason(each)));
  const [, seconds] = /at most ([\d.]+) seconds/.exec(cause) ?? [];
  return {
    ...(previous === undefined || previous === node ? {} : { from: previous }),
    to: node,
    reason: reason ?? "FirstInRank",
    ...(seconds === undefined ? {} : { interruptionMs: Math.round(Number(seconds) * 1000) }),
  };
}

function describeChange({ node, cause }: LeaderChange, previous: string | undefined): string {
  if (previous === undefined || previous === node) {
    return `${node} became the leader. ${cause}`.trim();
  }
  // The new leader doesn't know the name of the previous one when it writes the event.
  const unnamed = `from ${ANOTHER_NODE}`;
  const named = `from ${previous} to ${node}`;
  return cause.includes(unnamed)
    ? cause.replace(unnamed, named)
    : `Moved ${named}. ${cause}`.trim();
}
