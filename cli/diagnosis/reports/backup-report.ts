/**
 * The nodes that can take over the address of a Service. This report is made for one Service at a
 * time, because making it for thousands would be slow.
 */

import { withoutSpeakerOn } from "../serving/drain-stages.ts";
import { Outcomes } from "../serving/outcomes.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { isElectionUnknown } from "../view/invalid-resources.ts";

/** The nodes that can take over a Service's VIP from its layer 2 leader. */
export interface BackupReport {
  /** The node that takes over if the leader stops. Absent if there is none. */
  readonly next?: string;
  /** All other nodes that can take over now, sorted by name. */
  readonly others: readonly string[];
  /** Set if there is no `next` only as far as the valid resources show. */
  readonly isUnknown?: true;
}

/** Returns the backups of a Service ("namespace/name"). Undefined if no node leads it. */
export function backupOf(service: string, view: ClusterView): BackupReport | undefined {
  const leader = view.services.get(service)?.leader?.node;
  if (leader === undefined) return undefined;
  const outcomes = new Outcomes(withoutSpeakerOn(leader, view));
  const next = outcomes.of(service).layer2.length > 0 ? outcomes.leaderOf(service) : undefined;
  // If the IP is shared, some of its candidates may be unable to serve this Service.
  const own = new Set(view.table.announcementOf(service)?.candidates.map(({ node }) => node));
  const others = outcomes.electionOf(service)?.contenders.filter((node) => own.has(node)) ?? [];
  if (next !== undefined) return { next, others };
  return { others, ...(isElectionUnknown(view) && { isUnknown: true }) };
}
