/** The state of one Service: its addresses, the nodes that announce it, and its problem. */
import { IP_ALLOCATED_FROM_POOL } from "../../../lib/config/annotations.ts";
import { ADDRESS_ASSIGNED } from "../../../lib/config/service-conditions.ts";
import { hasSpeakerJustEnded } from "../../../lib/diagnosis/cluster/restarts.ts";
import { reportAbout } from "../../../lib/diagnosis/cluster/speaker-reports.ts";
import type { Explanation } from "../../../lib/diagnosis/explanation.ts";
import { helmValueAdvice } from "../../../lib/diagnosis/helm-value-advice.ts";
import {
  describeLostPods,
  type LostPods,
  lostPodsOf,
} from "../../../lib/diagnosis/reachability/lost-pods.ts";
import { reachabilityOf } from "../../../lib/diagnosis/reachability/reachability.ts";
import { type Unreachable, untested } from "../../../lib/diagnosis/reachability/result.ts";
import { poolOfService } from "../../../lib/diagnosis/reachability/service-state.ts";
import {
  describeStaleRoutes,
  type StaleRoute,
} from "../../../lib/diagnosis/reachability/stale-routes.ts";
import { misplacedAdvertisementAdvice } from "../../../lib/diagnosis/reachability/unadvertised.ts";
import { type Condition, keyOf, type Service } from "../../../lib/kube/objects.ts";
import { isOfClass, type Reason, storedReason } from "../../../lib/reasons/reasons.ts";
import { shell } from "../../../lib/shell-command.ts";
import { listPodsCommand } from "../../../lib/status/herald-pods.ts";
import { describeLeaderReason } from "../../../lib/status/leader-reasons.ts";
import type { LeaderStatus } from "../../../lib/status/parse-statuses.ts";
import { describeRefusedStatus, refusedServicesOf } from "../../../lib/status/refused-services.ts";
import { listOf } from "../../../lib/wording.ts";
import type { ClusterView, ServiceEntry } from "../view/cluster-view.ts";
import { takeoverEntryOf, historyOf, type TimelineEntry } from "../view/timeline.ts";

/** The states of a Service, and what each means for clients. */
const HEALTH = {
  /** Another node has connected to the Service. */
  reachable: "works",
  /** A node announces the Service, but no test shows that clients reach it. */
  untested: "notTested",
  /** The Service is new, and waits for its pods. */
  starting: "notTested",
  /** The Service's test has failed, but in a way that may not affect clients. */
  uncertain: "fails",
  /** Only some of the Service's connections or ports work. */
  degraded: "fails",
  unreachable: "fails",
  /** The Service has no address. */
  pending: "fails",
} as const;

/** The diagnosis of one Service. It's part of the plugin's JSON output. */
export interface ServiceReport {
  /** "namespace/name". */
  readonly service: string;
  readonly addresses: readonly string[];
  readonly pool?: string;
  readonly state: keyof typeof HEALTH;
  readonly health: (typeof HEALTH)[keyof typeof HEALTH];
  /** Why `health` is `notTested`, as the end of the sentence "It isn't tested, because ...". */
  readonly whyNotTested?: string;
  /** Set if the Service isn't tested yet, but will be. */
  readonly awaitsTest?: true;
  /** The state as a sentence. */
  readonly summary: string;
  /** Why the Service isn't reachable, and what to do about it. */
  readonly problem?: Explanation;
  /** With the state `reachable`: the TCP ports without a listener. Absent if there are none. */
  readonly closedPorts?: readonly number[];
  /** Ready pods on nodes that are down. Connections to them fail. Absent if there are none. */
  readonly lostPods?: LostPods;
  /** Routes over nodes that are down, if those are the only reason why connections can fail. */
  readonly staleRoutes?: readonly StaleRoute[];
  /** The layer 2 leader. */
  readonly layer2?: Layer2Report;
  /** The nodes that announce the Service over BGP, and the BGPPeers that have the route. */
  readonly bgp: readonly { readonly node: string; readonly peers: readonly string[] }[];
  /** The changes of its layer 2 leader, the oldest first. */
  readonly history: readonly TimelineEntry[];
}

/**
 * The node that answers ARP and NDP for a Service. It's part of the plugin's JSON output, where a
 * text that is unknown is empty.
 */
export interface Layer2Report {
  readonly node: string;
  /** When the node became the leader (RFC 3339). */
  readonly since: string;
  /** Why this node is the leader, as a sentence. */
  readonly why: string;
  readonly mac: string;
  /** The interfaces on which the leader answers. Empty means all interfaces. */
  readonly interfaces: readonly string[];
  /** With connection draining: the former leader, through which older connections continue. */
  readonly drainsThrough?: string;
}

/**
 * For this time after its creation, a Service without ready pods counts as starting, and not as
 * failing. With less time, each new Service would be an error while its pods start. With more, pods
 * that can't start would be reported later.
 */
const PODS_START_MS = 30_000;

/** Diagnoses one Service: its state, the nodes that announce it, and its history. */
export function serviceReport(entry: ServiceEntry, view: ClusterView): ServiceReport {
  const { object, info, leader, sent } = entry;
  const pool = poolNameOf(entry, view);
  const moves = view.moves.get(info.key) ?? [];
  const history = historyOf(moves, leader, object.metadata.creationTimestamp);
  const draining = reportAbout(info.ingress, view.cluster.reports.draining);
  const state = withDownNodes(stateOf(entry, view), entry, view);
  return {
    service: info.key,
    addresses: info.ingress.flatMap((address) => address ?? []),
    ...(pool === undefined ? {} : { pool }),
    health: HEALTH[state.state],
    ...state,
    ...(leader === undefined ? {} : { layer2: layer2Report(leader, history, draining) }),
    bgp: sent.map(({ node, peers }) => ({ node, peers })),
    history,
  };
}

/**
 * Returns the name of the Service's pool. A tenant can write any text into the annotation that
 * names the pool, so the annotation counts only if such a pool exists.
 */
function poolNameOf({ object, info }: ServiceEntry, { cluster }: ClusterView): string | undefined {
  const annotated = object.metadata.annotations?.[IP_ALLOCATED_FROM_POOL];
  const named = annotated === undefined ? undefined : cluster.parts.config.pools.get(annotated);
  return (named ?? poolOfService(info, cluster))?.name;
}

type State = Pick<
  ServiceReport,
  | "state"
  | "whyNotTested"
  | "awaitsTest"
  | "summary"
  | "problem"
  | "closedPorts"
  | "lostPods"
  | "staleRoutes"
>;

/**
 * Overrides the state if connections go to a node that is down, because a test from before the node
 * went down proves nothing.
 */
function withDownNodes(before: State, entry: ServiceEntry, view: ClusterView): State {
  const lostPods = lostPodsOf(entry, view.downNodes);
  const isExplained = before.problem !== undefined && before.state !== "uncertain";
  const hasLostAll = lostPods !== undefined && lostPods.lost === lostPods.ready;
  if (isExplained) return hasLostAll ? { ...before, lostPods } : before;
  if (lostPods !== undefined) {
    return { state: "degraded", summary: describeLostPods(lostPods), lostPods };
  }
  const staleRoutes = view.staleRoutes.get(entry.info.key);
  if (staleRoutes === undefined) return withUnheardNodes(before, entry, view);
  return { state: "degraded", summary: describeStaleRoutes(staleRoutes), staleRoutes };
}

/** Takes back a passed test if it can be older than the loss of a node that has pods. */
function withUnheardNodes(before: State, entry: ServiceEntry, { cluster }: ClusterView): State {
  const unheard = lostPodsOf(entry, cluster.parts.unheardNodes);
  const doubted = unheard ?? lostPodsOf(entry, cluster.parts.startingNodes);
  if (doubted === undefined || before.state !== "reachable") return before;
  const nodes = listOf(doubted.nodes);
  const { why, message } = untested(
    unheard === undefined
      ? `its pods on ${nodes} may still be starting`
      : `the speakers get no answer from ${nodes}, where the Service has pods`,
  );
  return { state: "untested", summary: message, whyNotTested: why };
}

function stateOf(entry: ServiceEntry, view: ClusterView): State {
  const reachability = reachabilityOf(entry, view.cluster);
  if (reachability === undefined) return withProblem("pending", explainPending(entry.object, view));
  const { kind, message: summary } = reachability;
  if (kind === "reachable") {
    const { closedPorts } = reachability;
    return { state: kind, summary, ...(closedPorts && { closedPorts }) };
  }
  if (kind === "untested") {
    const { why, awaitsTest } = reachability;
    return { state: kind, summary, whyNotTested: why, ...(awaitsTest && { awaitsTest }) };
  }
  if (isStarting(reachability.reason, entry, view)) {
    const whyNotTested = "no pod is ready yet";
    return { ...withProblem("starting", reachability), whyNotTested, awaitsTest: true };
  }
  const extent = mayHaveKeptRoutes(reachability, view) ? "uncertain" : reachability.extent;
  return withProblem(extent ?? kind, withFullAdvice(reachability, entry, view));
}

/** Whether a speaker's pod was replaced so recently that routers can still have its routes. */
function mayHaveKeptRoutes({ keptRoutes }: Unreachable, { snapshot }: ClusterView): boolean {
  return (
    keptRoutes !== undefined && hasSpeakerJustEnded(keptRoutes.nodes, keptRoutes.seconds, snapshot)
  );
}

/**
 * Completes the advice that the controller also writes into the Service's condition, with what only
 * the plugin reads: a pool's annotations, and the resources in other namespaces.
 */
function withFullAdvice(
  problem: Explanation,
  { info }: ServiceEntry,
  view: ClusterView,
): Explanation {
  const pool = poolOfService(info, view.cluster)?.name;
  if (problem.reason === "NoAdvertisement" && pool !== undefined) {
    const { config, bgp } = view.cluster.parts;
    const advertisements = [...config.l2Advertisements, ...bgp.advertisements];
    if (advertisements.some(({ pools }) => pools.includes(pool))) return problem;
    return { ...problem, ...misplacedAdvertisementAdvice(pool, view.cluster, view.environment) };
  }
  if (!isOfClass(problem.reason, "changesAddresses")) return problem;
  return { ...problem, nextStep: problem.nextStep + helmValueAdvice(view.snapshot.pools, pool) };
}

function withProblem(state: State["state"], explanation: Explanation): State {
  const { reason, message, nextStep, command } = explanation;
  const problem = { reason, message, nextStep, ...(command === undefined ? {} : { command }) };
  return { state, summary: message, problem };
}

function isStarting(reason: Reason, entry: ServiceEntry, { snapshot }: ClusterView): boolean {
  const { creationTimestamp } = entry.object.metadata;
  if (creationTimestamp === undefined || entry.serving.any) return false;
  const ageMs = Date.parse(snapshot.at) - Date.parse(creationTimestamp);
  const isNew = ageMs >= 0 && ageMs < PODS_START_MS;
  return isNew && isOfClass(reason, "lacksPods");
}

/** Explains why the API server refuses to update the Service's status, if it does. */
export function explainRefusedStatus(key: string, view: ClusterView): Explanation | undefined {
  const refused = refusedServicesOf(view.snapshot.configurationStates).find(
    ({ service }) => service === key,
  );
  if (refused === undefined) return undefined;
  const command = shell`kubectl get events --all-namespaces --field-selector reason=StatusRefused`;
  return { ...describeRefusedStatus(refused.message), command };
}

function explainPending(service: Service, view: ClusterView): Explanation {
  // A refusal comes first, because it means that the condition is outdated.
  const refusal = explainRefusedStatus(keyOf(service), view);
  if (refusal !== undefined) return refusal;
  const condition = assignmentConditionOf(service.status);
  if (condition?.status === "False") {
    const { reason, message } = condition;
    // The message names the fixes. Only the user knows whether the request or the pool is wrong.
    return { reason: storedReason(reason), message, nextStep: "" };
  }
  return {
    reason: "NotAssignedYet",
    message: "Herald hasn't processed this Service yet.",
    nextStep:
      "If this takes more than 10 seconds, check the Service's events and the controller pods.",
    command: listPodsCommand(view.cluster.parts, "controller"),
  };
}

/** Returns the Service's condition in which the controller says whether it assigned an IP. */
export function assignmentConditionOf(status: Service["status"]): Condition | undefined {
  return status?.conditions?.find(({ type }) => type === ADDRESS_ASSIGNED);
}

function layer2Report(
  leader: LeaderStatus,
  history: readonly TimelineEntry[],
  draining: { readonly node: string; readonly formerLeader: string } | undefined,
): Layer2Report {
  const { node, since = "", reason, mac = "", interfaces } = leader;
  const why = describeLeaderReason(reason, takeoverEntryOf(leader, history)?.from) ?? "";
  const drains = draining?.node === node ? { drainsThrough: draining.formerLeader } : {};
  return { node, since, why, mac, interfaces, ...drains };
}
