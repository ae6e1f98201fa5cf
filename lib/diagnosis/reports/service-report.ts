/** The state of one Service: its addresses, the nodes that announce it, and its problem. */
import { IP_ALLOCATED_FROM_POOL } from "../../config/annotations.ts";
import { ADDRESS_ASSIGNED } from "../../config/service-conditions.ts";
import type { Condition, Service } from "../../kube/objects.ts";
import { listPods } from "../../status/herald-pods.ts";
import { describeLeaderReason } from "../../status/leader-reasons.ts";
import type { LeaderStatus } from "../../status/parse-statuses.ts";
import { reportAbout } from "../cluster/speaker-reports.ts";
import type { Explanation } from "../explanation.ts";
import type { Proof } from "../reachability/connection-result.ts";
import { explainLeaderless } from "../reachability/leaderless.ts";
import { describeLostPods, type LostPods, lostPodsOf } from "../reachability/lost-pods.ts";
import { reachabilityOf } from "../reachability/reachability.ts";
import { poolOfService } from "../reachability/service-state.ts";
import type { ClusterView, ServiceEntry } from "../view/cluster-view.ts";
import { entryFor, historyOf, type TimelineEntry } from "../view/timeline.ts";
import { unreachableSpeakers } from "./unreachable-speakers.ts";

export interface ServiceReport {
  /** "namespace/name". */
  readonly service: string;
  readonly addresses: readonly string[];
  readonly pool?: string;
  /**
   * `reachable`: a connection from another node worked. `announced`: a node announces the address,
   * and nothing proves more. `degraded`: only some connections or ports work. `unreachable`: no
   * node announces the address, or clients fail. `starting`: unreachable, but the Service is new
   * and waits for its pods. `pending`: it has no address.
   */
  readonly state: "reachable" | "announced" | "degraded" | "unreachable" | "starting" | "pending";
  /** What the connection test shows. Absent if the Service has a `problem`. */
  readonly proof?: Proof;
  /** The state as a sentence. */
  readonly summary: string;
  /** Why it isn't reachable. */
  readonly problem?: Explanation;
  /** Ready pods on nodes that are down. Connections to them fail. Absent if there are none. */
  readonly lostPods?: LostPods;
  /** The layer 2 leader. */
  readonly layer2?: Layer2Report;
  /** The nodes that announce the Service over BGP, and the BGPPeers that have the route. */
  readonly bgp: readonly { readonly node: string; readonly peers: readonly string[] }[];
  /** The changes of its layer 2 leader, the oldest first. */
  readonly history: readonly TimelineEntry[];
}

/** Part of the plugin's JSON output, where a text that is unknown is empty. */
export interface Layer2Report {
  readonly node: string;
  /** RFC 3339. */
  readonly since: string;
  /** Why this node is the leader, as a sentence. */
  readonly why: string;
  readonly mac: string;
  /** Empty means all interfaces. */
  readonly interfaces: readonly string[];
  /** With connection draining: the former leader, through which older connections continue. */
  readonly drainsThrough?: string;
}

/** New pods need this time to start (milliseconds). */
const PODS_START_MS = 30_000;

export function serviceReport(entry: ServiceEntry, view: ClusterView): ServiceReport {
  const { object, info, leader, sent } = entry;
  const pool = poolNameOf(entry, view);
  const moves = view.moves.get(info.key) ?? [];
  const history = historyOf(moves, leader, object.metadata.creationTimestamp);
  const lostPods = lostPodsOf(entry, view.downNodes);
  return {
    service: info.key,
    addresses: info.ingress.flatMap((address) => address ?? []),
    ...(pool === undefined ? {} : { pool }),
    ...withLostPods(stateOf(entry, view), lostPods),
    ...(leader === undefined
      ? {}
      : { layer2: { ...layer2Report(leader, history), ...drainingOf(entry, view) } }),
    bgp: sent.map(({ node, peers }) => ({ node, peers })),
    history,
  };
}

/** A tenant can write any text into the annotation, so it counts only if it names a pool. */
function poolNameOf({ object, info }: ServiceEntry, { cluster }: ClusterView): string | undefined {
  const annotated = object.metadata.annotations?.[IP_ALLOCATED_FROM_POOL];
  const named = annotated === undefined ? undefined : cluster.parts.config.pools.get(annotated);
  return (named ?? poolOfService(info, cluster))?.name;
}

type State = Pick<ServiceReport, "state" | "proof" | "summary" | "problem" | "lostPods">;

/**
 * Overrides the state if ready pods are on a node that is down, because a test from before the node
 * went down proves nothing.
 */
function withLostPods(before: State, lostPods: LostPods | undefined): State {
  if (lostPods === undefined || before.problem !== undefined) return before;
  const state = lostPods.lost < lostPods.ready ? "degraded" : "unreachable";
  return { state, proof: "untested", summary: describeLostPods(lostPods), lostPods };
}

function stateOf(entry: ServiceEntry, view: ClusterView): State {
  const reachability = reachabilityOf(entry, view.cluster);
  if (reachability !== undefined && reachability.kind !== "unreachable") {
    return { state: reachability.kind, proof: reachability.proof, summary: reachability.message };
  }
  const explanation =
    reachability?.reason === "NotAnnouncedYet"
      ? (explainLeaderless(entry.info, view.cluster, view.reports) ??
        withUnreachableSpeaker(reachability, view))
      : undefined;
  const { reason, message, nextStep, command } =
    explanation ?? reachability ?? explainPending(entry.object, view);
  const problem = { reason, message, nextStep, ...(command === undefined ? {} : { command }) };
  if (reachability === undefined) return { state: "pending", summary: message, problem };
  if (reachability.isDegraded === true) return { state: "degraded", summary: message, problem };
  const state = isStarting(reason, entry, view) ? "starting" : "unreachable";
  return { state, summary: message, problem };
}

/** Speakers that can't reach each other are the first thing to fix if a VIP has no leader. */
function withUnreachableSpeaker(explanation: Explanation, view: ClusterView): Explanation {
  const [problem] = unreachableSpeakers(view);
  if (problem === undefined) return explanation;
  return {
    ...explanation,
    message: `${explanation.message} ${problem.message}`,
    nextStep: `${problem.nextStep} ${explanation.nextStep}`,
  };
}

function isStarting(reason: string, { object }: ServiceEntry, { snapshot }: ClusterView): boolean {
  const { creationTimestamp } = object.metadata;
  if (creationTimestamp === undefined) return false;
  const ageMs = Date.parse(snapshot.at) - Date.parse(creationTimestamp);
  const isNew = ageMs >= 0 && ageMs < PODS_START_MS;
  return isNew && (reason === "NoPods" || reason === "NoReadyEndpoint");
}

function explainPending(service: Service, { cluster }: ClusterView): Explanation {
  const condition = assignmentOf(service.status);
  if (condition !== undefined) {
    const { reason, message } = condition;
    // The message names the fixes. Only the user knows whether the request or the pool is wrong.
    return { reason, message, nextStep: "" };
  }
  return {
    reason: "NotAssignedYet",
    message: "Herald hasn't processed this Service yet.",
    nextStep: "If this takes more than 10 seconds, check the controller pods.",
    command: listPods(cluster.parts.namespace, "controller"),
  };
}

/** The controller's condition about the address. */
export function assignmentOf(status: Service["status"]): Condition | undefined {
  return status?.conditions?.find(({ type }) => type === ADDRESS_ASSIGNED);
}

function drainingOf(
  { info, leader }: ServiceEntry,
  { reports }: ClusterView,
): Pick<Layer2Report, "drainsThrough"> {
  const draining = reportAbout(info.ingress, reports.draining);
  const isCurrent = draining !== undefined && draining.node === leader?.node;
  return isCurrent ? { drainsThrough: draining.formerLeader } : {};
}

function layer2Report(leader: LeaderStatus, history: readonly TimelineEntry[]): Layer2Report {
  const { node, since = "", reason, mac = "", interfaces } = leader;
  const why = describeLeaderReason(reason, entryFor(leader, history)?.from) ?? "";
  return { node, since, why, mac, interfaces };
}
