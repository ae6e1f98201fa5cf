/**
 * Compares what Herald has reported since a fault began with what happened. This file is pure:
 * `history.ts` collects its input in a lab.
 */

/** A report that names a node as dead. */
export interface ReportedDeath {
  readonly node: string;
  /** Where it's reported, such as "the metrics of node2". */
  readonly source: string;
}

/** Where Herald reports failovers. The plugin shows the same history as the map. */
const FAILOVER_SOURCES = ["the Events", "the map"] as const;

/**
 * A report that a VIP has failed over to a node. An Event gives no reason, so it can also mean a
 * new Service or a restart of a speaker, which the client's neighbor cache needn't show.
 */
export interface ReportedFailover {
  readonly vip: string;
  readonly to: string;
  readonly source: (typeof FAILOVER_SOURCES)[number];
}

/** What Herald has reported since the fault began. */
export interface ReportedHistory {
  /** From the metric behind the alert HeraldNodeDead. */
  readonly deaths: readonly ReportedDeath[];
  /** From the Events of the pods that were marked as not ready. */
  readonly marks: readonly ReportedDeath[];
  readonly failovers: readonly ReportedFailover[];
}

/** What has happened since the fault began. */
export interface TrueHistory {
  /** The nodes that have lost power. Herald must name them as dead. */
  readonly poweredOff: readonly string[];
  /** The other nodes that Herald may name as dead, because some node couldn't reach them. */
  readonly mayBeNamedDead: readonly string[];
  /**
   * By VIP: the node in the client's neighbor cache when the fault began, and each one since. A VIP
   * is missing if the client doesn't use it, or if MAC addresses don't identify its nodes.
   */
  readonly cachedNodes: ReadonlyMap<string, readonly string[]>;
}

/** Describes each report that is false, and each one that is missing. */
export function checkHistory(reported: ReportedHistory, truth: TrueHistory): string[] {
  return [...checkDeaths(reported, truth), ...checkFailovers(reported, truth)];
}

function checkDeaths({ deaths, marks }: ReportedHistory, truth: TrueHistory): string[] {
  const allowed = [...truth.poweredOff, ...truth.mayBeNamedDead];
  const invented = [...deaths, ...marks].filter(({ node }) => !allowed.includes(node));
  const missing = truth.poweredOff.filter((node) => !deaths.some((each) => each.node === node));
  return [
    ...invented.map(({ node, source }) => `${node} didn't fail, but is dead in ${source}`),
    ...missing.map((node) => `${node} lost power, but no speaker's metrics say so`),
  ];
}

function checkFailovers({ failovers }: ReportedHistory, truth: TrueHistory): string[] {
  const { cachedNodes, poweredOff } = truth;
  const invented = failovers
    .filter(({ source }) => source === "the map")
    .filter(({ vip, to }) => cachedNodes.get(vip)?.slice(1).includes(to) === false);
  const toOthers = failovers.filter(({ vip, to }) => to !== cachedNodes.get(vip)?.[0]);
  const hasLostLeader = cachedNodes.values().some(([first = ""]) => poweredOff.includes(first));
  const silent = FAILOVER_SOURCES.filter(
    (source) => hasLostLeader && !toOthers.some((each) => each.source === source),
  );
  return [
    ...invented.map(
      ({ vip, to, source }) => `${vip} failed over to ${to} in ${source}, but not at the client`,
    ),
    ...silent.map((source) => `A leader lost power, but there is no failover in ${source}`),
  ];
}
