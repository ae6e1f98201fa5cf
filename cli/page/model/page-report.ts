/** What the server sends to the page: the report of `lib/diagnosis/`, arranged for a map. */
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { serviceKeyOfSlice } from "../../../lib/placement/object-info.ts";
import { shell, type ShellCommand } from "../../../lib/shell-command.ts";
import type { NodeReport } from "../../diagnosis/reports/node-report.ts";
import type { PoolReport } from "../../diagnosis/reports/pool-report.ts";
import type { ServiceReport } from "../../diagnosis/reports/service-report.ts";
import { type ClusterReport, reportOf } from "../../diagnosis/summary/cluster-report.ts";
import { type Finding, findingsOf } from "../../diagnosis/summary/findings.ts";
import type { ClusterView } from "../../diagnosis/view/cluster-view.ts";
import { timelineOf } from "../../diagnosis/view/timeline.ts";
import { type Incident, incidentsOf, shortName } from "./incidents.ts";
import { compareNaturally, type Router, routersOf } from "./routers.ts";

/** The state of the whole cluster, as the server sends it to the browser in JSON. */
export interface PageReport {
  /** The name of the kubeconfig's context. */
  readonly cluster: string;
  /** The URL of the API server. */
  readonly server: string;
  /** Set while the report may be out of date, because the watches don't work. */
  readonly offline?: Offline | undefined;
  /** The checks that were skipped, because the user lacks an RBAC permission. */
  readonly notChecked?: readonly string[];
  /** Whether the cluster is the playground, a demo in which the user can turn nodes off and on. */
  readonly isPlayground: boolean;
  /** What `doctor` prints: one finding for each cause, with errors before warnings. */
  readonly problems: readonly Finding[];
  readonly singleNodeServices: ClusterReport["singleNodeServices"];
  readonly routers: readonly Router[];
  /** The nodes in natural order: node2 comes before node10. */
  readonly nodes: readonly MapNode[];
  /** The Services in natural order too. */
  readonly services: readonly MapService[];
  readonly pools: readonly MapPool[];
  /** The recent failovers and handovers, the newest first. */
  readonly incidents: readonly Incident[];
}

/** Why the page isn't live, and since when. */
export interface Offline {
  /** What happened and what to do, as sentences. */
  readonly why: string;
  /** RFC 3339. */
  readonly since: string;
}

/** What the page shows about a pool. */
export interface MapPool extends PoolReport {
  /** Whether the pool has an error. Its counters are then those of its last valid version. */
  readonly isInvalid: boolean;
}

/** What the page's map shows about a node. */
export interface MapNode extends Pick<NodeReport, "name" | "ready" | "speaker" | "obstacle"> {
  /** The node's InternalIP. */
  readonly address: string | undefined;
  readonly isDown: boolean;
  /** Whether the user of the playground has turned the node off. */
  readonly isUnplugged: boolean;
  /** When the speakers found that the node is down (RFC 3339). */
  readonly downSince?: string;
  /** Whether one of the node's BGP sessions isn't established. */
  readonly hasBrokenSession: boolean;
  /** Shows where the node's VIPs would go if it were drained. */
  readonly command?: ShellCommand;
}

/** What the page's map and table show about a Service. */
export interface MapService extends Pick<ServiceReport, "addresses" | "pool" | "state" | "health"> {
  /** "namespace/name". */
  readonly name: string;
  /** Whether a Service in another namespace has the same name. */
  readonly hasNamesake: boolean;
  /** The node that answers ARP and NDP. */
  readonly leader?: string;
  /** What else the search finds it by: the IPs of its pods, and the MAC address of its leader. */
  readonly otherAddresses: readonly string[];
  /** The nodes that are up, and have a session with a router that gets the route. */
  readonly bgpNodes: readonly string[];
  /** The severity of the Service's worst problem. */
  readonly severity?: Problem["severity"];
}

/** Diagnoses the cluster, and arranges the result for the page. */
export function pageReportOf(
  view: ClusterView,
  connection: Pick<PageReport, "cluster" | "server" | "offline" | "notChecked" | "isPlayground">,
): PageReport {
  const report = reportOf(view);
  const nodes = nodesOf(report, view);
  const down = new Set(nodes.filter(({ isDown }) => isDown).map(({ name }) => name));
  const routers = routersOf(view.cluster.parts, down);
  return {
    ...connection,
    problems: findingsOf(report.problems, view),
    singleNodeServices: report.singleNodeServices,
    routers,
    nodes,
    services: servicesOf(report, routers, view),
    pools: report.pools.map((pool) => ({
      ...pool,
      isInvalid: view.errors.some(
        ({ kind, name }) => kind === "IPAddressPool" && name === pool.name,
      ),
    })),
    incidents: incidentsOf(timelineOf(view.moves)),
  };
}

function nodesOf({ nodes, sessions }: ClusterReport, { snapshot }: ClusterView): MapNode[] {
  const addresses = new Map(
    snapshot.nodes.map(({ metadata, status }) => [
      metadata.name,
      status?.addresses?.find(({ type }) => type === "InternalIP")?.address,
    ]),
  );
  const broken = new Set(
    sessions.filter(({ state }) => state !== "Established").map(({ node }) => node),
  );
  return nodes
    .toSorted((a, b) => compareNaturally(a.name, b.name))
    .map(({ name, ready, speaker, obstacle, down }) => ({
      name,
      ready,
      speaker,
      address: addresses.get(name),
      // The speakers may be unable to report a failed node, for example without the CRD of
      // SpeakerStatus. So a node also counts as down if Kubernetes says that neither the node nor
      // its speaker is ready.
      isDown: down !== undefined || (!ready && speaker !== "ready"),
      isUnplugged: snapshot.unplugged?.has(name) === true,
      hasBrokenSession: broken.has(name),
      command: shell`kubectl herald simulate drain ${name}`,
      ...(down === undefined ? {} : { downSince: down.since }),
      ...(obstacle === undefined ? {} : { obstacle }),
    }));
}

function servicesOf(
  { services, problems }: ClusterReport,
  routers: readonly Router[],
  { snapshot }: ClusterView,
): MapService[] {
  const severities = new Map(
    problems
      .filter(({ subject }) => subject.kind === "Service")
      .toReversed()
      .map(({ subject, severity }) => [`${subject.namespace}/${subject.name}`, severity]),
  );
  const byName = Map.groupBy(services, ({ service }) => shortName(service));
  const isDelivered = deliveryCheck(routers);
  const slices = Map.groupBy(snapshot.endpointSlices, serviceKeyOfSlice);
  const podIpsOf = (name: string): string[] =>
    (slices.get(name) ?? [])
      .flatMap(({ endpoints }) => endpoints ?? [])
      .flatMap(({ addresses }) => addresses);
  const sorted = services.toSorted((a, b) => compareNaturally(a.service, b.service));
  return sorted.map(
    ({ service: name, addresses, pool, state, health, layer2, bgp, lostPods, staleRoutes }) => {
      const severity = (lostPods ?? staleRoutes) === undefined ? severities.get(name) : "error";
      return {
        name,
        hasNamesake: byName.get(shortName(name))?.length !== 1,
        addresses,
        otherAddresses: [...podIpsOf(name), ...(layer2?.mac ? [layer2.mac] : [])],
        state,
        health,
        bgpNodes: bgp.filter(isDelivered).map(({ node }) => node),
        ...(pool === undefined ? {} : { pool }),
        ...(layer2 === undefined ? {} : { leader: layer2.node }),
        ...(severity === undefined ? {} : { severity }),
      };
    },
  );
}

/**
 * Returns a function that says whether a route reaches a router. A session without a state counts
 * as working, because with MetalLB's CRDs no session has one.
 */
function deliveryCheck(
  routers: readonly Router[],
): (route: ServiceReport["bgp"][number]) => boolean {
  const broken = new Set(
    routers.flatMap(({ peers, sessions }) =>
      sessions
        .filter(({ state }) => state !== "Established")
        .flatMap(({ node }) => peers.map((peer) => `${node} ${peer}`)),
    ),
  );
  return ({ node, peers }) => peers.some((peer) => !broken.has(`${node} ${peer}`));
}
