/**
 * The nodes that can take over the address of a Service. This report is made for one Service at a
 * time, because making it for thousands would be slow.
 */

import { readyCandidates, electedNode } from "../planning/leader-prediction.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** The nodes that can take over a Service's VIP from its layer 2 leader. */
export interface BackupReport {
  /** The node that takes over if the leader stops. Absent if there is none. */
  readonly next?: string;
  /** All other nodes that can take over now, sorted by name. */
  readonly others: readonly string[];
}

/** Returns the backups of a Service ("namespace/name"). Undefined if no node leads it. */
export function backupOf(service: string, view: ClusterView): BackupReport | undefined {
  const leader = view.services.get(service)?.leader?.node;
  const row = view.table.firstRowOf(service);
  if (leader === undefined) return undefined;
  if (row === undefined) return { others: [] };
  // If the IP is shared, the VIP's next leader may be unable to serve this Service, so use the
  // Service's own candidates.
  const { candidates = row.candidates } = view.table.announcementOf(service) ?? {};
  const able = readyCandidates({ candidates }, view.cluster).map(({ node }) => node);
  const next = electedNode(row, view.cluster, leader);
  return {
    ...(next !== undefined && able.includes(next) && { next }),
    others: able.filter((node) => node !== leader),
  };
}
