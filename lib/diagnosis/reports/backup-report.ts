/**
 * The nodes that can take over the address of a Service. This report is made for one Service at a
 * time, because making it for thousands would be slow.
 */

import { readyCandidates, electedNode } from "../planning/leader-prediction.ts";
import type { ClusterView } from "../view/cluster-view.ts";

export interface BackupReport {
  /** The node that takes over if the leader stops. Absent if there is none. */
  readonly next?: string;
  /** All other nodes that can take over now, sorted by name. */
  readonly others: readonly string[];
}

/** Undefined if no node leads the Service ("namespace/name"). */
export function backupOf(service: string, view: ClusterView): BackupReport | undefined {
  const leader = view.services.get(service)?.leader?.node;
  const row = view.table.firstRowOf(service);
  if (leader === undefined) return undefined;
  if (row === undefined) return { others: [] };
  // On a shared IP, a backup of the VIP doesn't have to serve this Service.
  const { candidates = row.candidates } = view.table.announcementOf(service) ?? {};
  const able = readyCandidates({ candidates }, view.cluster).map(({ node }) => node);
  const next = electedNode(row, view.cluster, leader);
  return {
    ...(next !== undefined && able.includes(next) && { next }),
    others: able.filter((node) => node !== leader),
  };
}
