/**
 * Predicts what happens to the addresses when you drain a node and then stop it. A drain removes
 * the pods of applications, but not the speaker. So most addresses move only when the node stops.
 */
import { servesWorse } from "../../placement/eligibility.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { type ClusterView, type ServiceEntry, viewOf } from "../view/cluster-view.ts";
import { electedNode } from "./leader-prediction.ts";

/** What a drain does to a Service. */
export interface PredictedMove {
  /** "namespace/name". */
  readonly service: string;
  readonly addresses: readonly string[];
  /** The node that is drained. */
  readonly from: string;
  /** The next leader. Absent if there will be none. */
  readonly to?: string;
  /** What happens and when, as a sentence. */
  readonly message: string;
}

/**
 * Predicts the effect of draining and stopping the node on each Service that it leads, or that it
 * alone announces over BGP. The moves that the drain causes come before those that the stop causes.
 */
export function simulateDrain(snapshot: Snapshot, node: string): PredictedMove[] {
  const now = viewOf(snapshot);
  const drained = viewOf({
    ...snapshot,
    endpointSlices: snapshot.endpointSlices.map((slice) => ({
      ...slice,
      endpoints: (slice.endpoints ?? []).filter(({ nodeName }) => nodeName !== node),
    })),
  });
  const { connectionDraining = false } = now.cluster.parts.speakers.settings;
  const led = groupsOf(now, node);
  const early: PredictedMove[] = [];
  const late: PredictedMove[] = [];
  for (const [group, entries] of led) {
    // Any row of the address table will do, because all addresses of a group have the same
    // candidates.
    const [row] = entries.flatMap(({ info }) => drained.table.firstRowOf(info.key) ?? []);
    const to =
      row === undefined
        ? undefined
        : electedNode({ group, candidates: row.candidates }, now.cluster, node);
    const successor = row?.candidates.find((candidate) => candidate.node === to);
    const own = row?.candidates.find((candidate) => candidate.node === node);
    const isOutranked =
      successor !== undefined && (successor.servingPenalty ?? 0) < (own?.servingPenalty ?? 0);
    const leaves = own === undefined || isOutranked;
    const before = now.table.row(group)?.candidates.find((candidate) => candidate.node === to);
    const isSuccessorWorse =
      successor === undefined ||
      (before !== undefined && servesWorse(before)) ||
      successor.isCordoned === true ||
      (successor.isLastResort === true && own?.isLastResort !== true);
    const atCordon = connectionDraining && !isSuccessorWorse;
    const moves = leaves || atCordon ? early : late;
    for (const entry of entries) {
      const hasRow = drained.table.announcementOf(entry.info.key) !== undefined;
      const message =
        atCordon && hasRow
          ? `${to} takes over when ${node} is cordoned.`
          : messageFor({ node, to, leaves, hasRow });
      moves.push({ ...subjectOf(entry), from: node, ...(to === undefined ? {} : { to }), message });
    }
  }
  return [...early, ...late, ...lostRoutes(now, node)];
}

interface DrainEffect {
  readonly node: string;
  readonly to: string | undefined;
  /** Whether the address leaves the node together with the pods, before the node stops. */
  readonly leaves: boolean;
  /** Whether any node can still announce the address after the drain. */
  readonly hasRow: boolean;
}

function messageFor({ node, to, leaves, hasRow }: DrainEffect): string {
  if (!hasRow) {
    return (
      `All its ready pods are on ${node}. ` +
      "After the drain, the address is unreachable until a new pod is ready on another node."
    );
  }
  const when = leaves ? `the pods leave ${node}` : `${node} stops`;
  return to === undefined
    ? `No other node can take over, so the address is unreachable as soon as ${when}.`
    : `${to} takes over when ${when}.`;
}

/**
 * The Services that the node leads, by group of addresses, in the order in which the speakers
 * handle them.
 */
function groupsOf(
  { services, table }: ClusterView,
  node: string,
): [group: string, entries: ServiceEntry[]][] {
  const led = [...services.values()].filter(({ leader }) => leader?.node === node);
  const groups = Map.groupBy(
    led,
    ({ info: { key, ingress } }) => table.firstRowOf(key)?.group ?? ingress[0] ?? key,
  );
  return [...groups].sort(([a], [b]) => (a < b ? -1 : 1));
}

/**
 * The Services that only this node announces over BGP. The drain doesn't affect other BGP Services,
 * because routers already have the routes of the other nodes.
 */
function lostRoutes({ services }: ClusterView, node: string): PredictedMove[] {
  const only = [...services.values()].filter(
    ({ leader, sent }) =>
      leader === undefined && sent.length > 0 && sent.every((route) => route.node === node),
  );
  return only.map((entry) => ({
    ...subjectOf(entry),
    from: node,
    message:
      `Only ${node} announces it over BGP, so the address is ` +
      "unreachable when the session ends.",
  }));
}

function subjectOf({
  info: { key, ingress },
}: ServiceEntry): Pick<PredictedMove, "service" | "addresses"> {
  return { service: key, addresses: ingress.flatMap((address) => address ?? []) };
}
