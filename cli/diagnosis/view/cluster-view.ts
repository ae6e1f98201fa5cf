/** A snapshot, parsed and indexed once for all reports and checks. */
import { isDeepStrictEqual } from "node:util";
import { compareText } from "../../../lib/compare-text.ts";
import type { FieldError } from "../../../lib/config/config.ts";
import type { ClusterInfo } from "../../../lib/diagnosis/cluster/cluster-info.ts";
import type { Environment } from "../../../lib/diagnosis/cluster/environment.ts";
import { leadersIn } from "../../../lib/diagnosis/cluster/leaders.ts";
import { parseCluster } from "../../../lib/diagnosis/cluster/parse-cluster.ts";
import { hasStaleBgpStatuses } from "../../../lib/diagnosis/cluster/restarts.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { sentRoutes } from "../../../lib/diagnosis/reachability/bgp.ts";
import {
  backendsOf,
  type ServiceState,
} from "../../../lib/diagnosis/reachability/service-state.ts";
import {
  type StaleRoute,
  staleRoutesOf,
} from "../../../lib/diagnosis/reachability/stale-routes.ts";
import { keyOf, type Service } from "../../../lib/kube/objects.ts";
import { AddressTable, type TableChange } from "../../../lib/placement/address-table.ts";
import { eligibilityOf } from "../../../lib/placement/eligibility.ts";
import { serviceKeyOfSlice } from "../../../lib/placement/object-info.ts";
import type { DownNodes } from "../../../lib/status/down-nodes.ts";
import type { SpeakerSummary } from "../../../lib/status/herald-pods.ts";
import {
  type LeaderStatus,
  routeStatus,
  type RouteStatus,
} from "../../../lib/status/parse-statuses.ts";
import { movesOf, type TimelineEntry } from "./timeline.ts";

/** A Service of type LoadBalancer that Herald handles. */
export interface ServiceEntry extends ServiceState {
  readonly object: Service;
  readonly leader: LeaderStatus | undefined;
  readonly routes: readonly RouteStatus[];
  /** The part of `routes` that the nodes have sent over established BGP sessions. */
  readonly sent: readonly RouteStatus[];
}

/** The objects of a cluster in the parsed and indexed form that all checks and reports read. */
export interface ClusterView {
  readonly snapshot: Snapshot;
  /**
   * Objects outside Herald's namespace, such as kube-proxy's configuration. Absent if the command
   * hasn't read them.
   */
  readonly environment?: Environment;
  readonly cluster: ClusterInfo;
  /**
   * The nodes that the speakers report as down. `cluster` treats these nodes and their speakers as
   * not ready, whatever Kubernetes says.
   */
  readonly downNodes: DownNodes;
  /** The BGP routes over down nodes that routers can still have, by Service ("namespace/name"). */
  readonly staleRoutes: ReadonlyMap<string, readonly StaleRoute[]>;
  /** Ready nodes that don't answer the speakers, although nothing shows that they are down. */
  readonly unreachableNodes: readonly string[];
  /**
   * Errors in the configuration. Speakers can still use the version of an object before its error,
   * which a snapshot doesn't contain.
   */
  readonly errors: readonly FieldError[];
  /** The Services that Herald handles, sorted by their key "namespace/name". */
  readonly services: ReadonlyMap<string, ServiceEntry>;
  /** The VIPs and the nodes that may lead each, computed in the same way as on the speakers. */
  readonly table: AddressTable;
  /** The node that leads a group of addresses, by the name of the group. */
  readonly leaders: ReadonlyMap<string, string>;
  /** The leader changes that the speakers remember, by Service ("namespace/name"). */
  readonly moves: ReadonlyMap<string, readonly TimelineEntry[]>;
}

/** Speakers that don't run yet, or not now. */
export interface AssumedSpeakers {
  /** The nodes that have a ready speaker. */
  readonly nodes: Iterable<string>;
  readonly settings: SpeakerSummary["settings"];
}

/**
 * The view of the cluster as it would be with these speakers, which have just started. Herald's
 * real pods and all statuses are ignored.
 */
export function viewWithSpeakers(snapshot: Snapshot, assumed: AssumedSpeakers): ClusterView {
  const statuses = { l2Statuses: [], bgpStatuses: [], bgpSessions: [], speakerStatuses: [] };
  const nodes = new Set(assumed.nodes);
  const speakers = { ready: nodes, all: nodes, settings: assumed.settings };
  return viewOf({ ...snapshot, ...statuses }, speakers);
}

/**
 * Parses and indexes the objects of a snapshot.
 *
 * @param assumed replaces what the snapshot says about the speakers
 * @param previous the view before a change. Its resources stay in use if their new version is
 *   invalid, and win conflicts
 */
export function viewOf(
  stored: Snapshot,
  assumed: Partial<SpeakerSummary> = {},
  previous?: ClusterView,
): ClusterView {
  const cluster = parseCluster(stored, { assumed, previous: previous?.cluster });
  const { speakerStatuses, downNodes, unreachableNodes, errors } = cluster.parts;
  const snapshot = { ...stored, speakerStatuses };
  const leaders = leadersIn(snapshot, cluster.parts);
  const services = entriesOf(snapshot, cluster, leaders, previous);
  const table = tableOf(services, cluster);
  return {
    snapshot,
    cluster,
    downNodes,
    staleRoutes: staleRoutesOf(snapshot, cluster.parts, downNodes),
    unreachableNodes,
    errors,
    services,
    table,
    leaders: leadersOf(leaders, table),
    moves: movesOf(snapshot.speakerStatuses),
  };
}

function entriesOf(
  snapshot: Snapshot,
  cluster: ClusterInfo,
  leaders: ReadonlyMap<string, LeaderStatus>,
  previous: ClusterView | undefined,
): ReadonlyMap<string, ServiceEntry> {
  const slices = Map.groupBy(snapshot.endpointSlices, serviceKeyOfSlice);
  const formerSlices = Map.groupBy(previous?.snapshot.endpointSlices ?? [], serviceKeyOfSlice);
  const routes = Map.groupBy(
    snapshot.bgpStatuses
      .map(routeStatus)
      .filter(({ node, peers }) => peers.length > 0 && !hasStaleBgpStatuses(node, cluster.parts)),
    ({ service }) => service,
  );
  const { loadBalancerClass } = cluster.parts.speakers.settings;
  const entries = snapshot.services
    .filter(
      ({ spec }) => spec.type === "LoadBalancer" && spec.loadBalancerClass === loadBalancerClass,
    )
    .map((object): [string, ServiceEntry] => {
      const key = keyOf(object);
      const former = previous?.services.get(key);
      const isSame =
        former?.object === object && isDeepStrictEqual(slices.get(key), formerSlices.get(key));
      const backends = isSame ? former : backendsOf(object, slices.get(key) ?? []);
      const planned = (routes.get(key) ?? []).toSorted((a, b) => compareText(a.node, b.node));
      const sent = sentRoutes(planned, backends.info.ingress, cluster);
      return [key, { object, ...backends, leader: leaders.get(key), routes: planned, sent }];
    });
  return new Map(entries.sort(([a], [b]) => compareText(a, b)));
}

/** The address table that the speakers compute for these Services. */
export function tableOf(
  services: ReadonlyMap<string, ServiceEntry>,
  { coverage }: ClusterInfo,
): AddressTable {
  const table = new AddressTable();
  table.apply(
    [...services].map(([key, { info, serving }]): TableChange => {
      const eligibility = eligibilityOf(info, serving, coverage);
      return [key, eligibility.kind === "announce" ? eligibility : undefined];
    }),
  );
  return table;
}

function leadersOf(
  statuses: ReadonlyMap<string, LeaderStatus>,
  table: AddressTable,
): ReadonlyMap<string, string> {
  const leaders = new Map<string, string>();
  for (const [key, { node }] of statuses) {
    const group = table.firstRowOf(key)?.group;
    if (group !== undefined) leaders.set(group, node);
  }
  return leaders;
}
