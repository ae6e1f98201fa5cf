/**
 * The condition of a Service that says whether clients can use its address.
 * docs/reference/conditions-and-events.md lists all reasons.
 */

import {
  clipMessage,
  conditionOf,
  type NewCondition,
  withAnnouncedTime,
  withCondition,
} from "../../lib/assignment/conditions.ts";
import { ANNOUNCED, wasNeverAnnounced } from "../../lib/config/service-conditions.ts";
import { isScaledToZero, type Reachability } from "../../lib/diagnosis/reachability/result.ts";
import type { Condition, EventBody, Service } from "../../lib/kube/objects.ts";
import { isOfClass } from "../../lib/reasons/reasons.ts";

/** Debounce time of the condition (milliseconds), so that a failover causes one write. */
export const SETTLE_MS = 1_500;
/**
 * Debounce time for transient states (milliseconds): a leader whose speaker restarts, which keeps
 * its VIPs for 20 seconds, and the number of nodes that announce over BGP during a rolling update.
 */
export const TRANSIENT_MS = 30_000;
/**
 * Debounce time for a VIP that has lost its leader. With a second of batching in the speakers and
 * in the controller, the condition gives the cause after 10 seconds. A new VIP, and one for which
 * a proxy responder answers, have longer times of their own.
 */
const LEADERLESS_MS = 8_000;
/**
 * Longest debounce time for a VIP whose leader isn't reported (milliseconds). After many Services
 * were created or have failed over at once, the speakers need some time to report all leaders.
 * Warnings during that time would be wrong, and writing them would slow the speakers' reports down.
 */
export const BACKLOG_MS = 120_000;
/**
 * Debounce time for a state that the speakers' next test connection to the VIP can end
 * (milliseconds). With less, the few connections that fail during a rolling update would change the
 * condition. With more, a lasting failure is reported later.
 */
const TEST_MS = 10_000;

/**
 * Builds the condition metallb.io/Announced from the diagnosis of whether clients can reach a
 * Service. Without a diagnosis, the result is undefined, and the Service gets no such condition.
 */
export function announcedCondition(
  reachability: Reachability | undefined,
): NewCondition | undefined {
  if (reachability === undefined) return undefined;
  if (reachability.kind !== "unreachable") {
    return {
      type: ANNOUNCED,
      status: "True",
      reason: reachability.kind === "reachable" ? "Reachable" : "Announced",
      message: clipMessage(reachability.message),
    };
  }
  const { reason, message, nextStep, command } = reachability;
  const sentences = [message, nextStep];
  if (command !== undefined) sentences.push(`Command: ${command}`);
  const status = reachability.extent === "uncertain" ? "Unknown" : "False";
  return { type: ANNOUNCED, status, reason, message: clipMessage(sentences.join(" ")) };
}

/**
 * The condition as an event, because `kubectl describe` shows no conditions of Services. Undefined
 * if the Service is reachable.
 */
export function announcedEvent(
  reachability: Reachability | undefined,
  condition: NewCondition | undefined,
): EventBody | undefined {
  if (reachability?.kind !== "unreachable" || condition === undefined) return undefined;
  return {
    type: isScaledToZero(reachability) ? "Normal" : "Warning",
    reason: reachability.isAnnounced === true ? "NotReachable" : "NotAnnounced",
    message: condition.message,
  };
}

/**
 * Whether some nodes may announce the Service, but none of them does. Such a state can end by
 * itself, when the speakers elect a leader.
 */
export function isLeaderless(reachability: Reachability | undefined): boolean {
  if (reachability?.kind !== "unreachable" || reachability.isAnnounced === true) return false;
  return isOfClass(reachability.reason, "leaderless");
}

/** The speakers' activity that can extend the debounce time of a Service without a leader. */
export interface SpeakerActivity {
  /** Whether the leader's speaker is down, so that a proxy responder may answer for it. */
  readonly isProxied: boolean;
  /** Whether the Service's status still names a leader whose node is down. */
  readonly hasLostLeader: boolean;
  /**
   * Time from the start of the state to the last report of a leader for any VIP (milliseconds).
   * Undefined if there was no report.
   */
  readonly lastNewLeaderMs: number | undefined;
}

/**
 * The debounce time: how long a Service's reachability must stay the same before it's written to
 * the condition (milliseconds).
 */
export function settleMs(
  reachability: Reachability | undefined,
  { status }: Service,
  { isProxied, hasLostLeader, lastNewLeaderMs }: SpeakerActivity,
): number {
  const known = conditionOf(status?.conditions, ANNOUNCED);
  if (isLeaderless(reachability)) {
    const keptMs = known?.status === "True" ? keptRoutesMs(reachability) : 0;
    if (isProxied || keptMs > 0) return Math.max(keptMs, isProxied ? TRANSIENT_MS : 0);
    const mayBeBacklog = hasLostLeader || known?.reason === "NotAnnouncedYet";
    if (!mayBeBacklog || !isUnreported(reachability)) return LEADERLESS_MS;
    return Math.min(Math.max(0, lastNewLeaderMs ?? 0) + LEADERLESS_MS, BACKLOG_MS);
  }
  if (reachability?.kind === "unreachable") {
    const { reason, isAnnounced, extent } = reachability;
    // A node that is back within seconds is worth no write to each of its Services.
    if (reachability.hasLostAllPods === true) return TEST_MS;
    // A rolling update or the death of a node can fail some connections for a few seconds.
    if (reason === "SomeConnectionsFail" || extent === "uncertain") return TEST_MS;
    // Kubernetes needs a moment to add a new port to the EndpointSlices.
    if (reason === "NoTargetPort") return SETTLE_MS;
    // The speakers need a moment to follow a pod to another node, and to report that.
    if (reason === "NoPodOnLeader") return SETTLE_MS;
    // Speakers have already confirmed the failure, unless the only pod has refused a connection.
    if (isAnnounced === true) return 0;
    // The pods of a new Service need some time to start.
    const isStarting = known === undefined && isOfClass(reason, "lacksPods");
    return isStarting ? TRANSIENT_MS : SETTLE_MS;
  }
  if (reachability?.kind !== "untested") return SETTLE_MS;
  if (reachability.awaitsTest === true) return TEST_MS;
  return known?.status === "True" && reachability.isOnlyBgp === true ? TRANSIENT_MS : SETTLE_MS;
}

/** For how long routers can keep serving the Service, although its speakers are away. */
function keptRoutesMs(reachability: Reachability | undefined): number {
  return reachability?.kind === "unreachable" ? (reachability.keptRoutes?.seconds ?? 0) * 1000 : 0;
}

/** Whether no speaker reports that it announces the VIP, and no cause is known. */
function isUnreported(reachability: Reachability | undefined): boolean {
  return reachability?.kind === "unreachable" && reachability.reason === "NotAnnouncedYet";
}

/**
 * Names the state that is being debounced. Its time keeps running while only details change, such
 * as the number of connections that work, the way in which they fail, or why a VIP has no leader.
 */
export function phaseOf(reachability: Reachability | undefined, settlesInMs: number): string {
  if (isLeaderless(reachability)) return "leaderless";
  if (reachability?.kind !== "unreachable") return `${reachability?.kind} ${settlesInMs}`;
  return reachability.isAnnounced === true ? `failing ${settlesInMs}` : reachability.reason;
}

/**
 * A strategic merge patch for services/status. It changes only this condition, so that it can't
 * conflict with another program. Undefined if there is nothing to write.
 *
 * @param now RFC 3339, whole seconds
 * @param isAnnounced a node announces the Service, although clients may fail
 */
export function announcedPatch(
  { status }: Service,
  condition: NewCondition | undefined,
  { now, isAnnounced }: { readonly now: string; readonly isAnnounced: boolean },
): { readonly status: { readonly conditions: readonly object[] } } | undefined {
  const current: readonly Condition[] = status?.conditions ?? [];
  if (condition === undefined) {
    return conditionOf(current, ANNOUNCED) === undefined
      ? undefined
      : { status: { conditions: [{ type: ANNOUNCED, $patch: "delete" }] } };
  }
  const next = withCondition(current, condition, now);
  if (next === current) return undefined;
  const isNew = condition.status !== "True" && !isAnnounced && wasNeverAnnounced(current);
  const own = withAnnouncedTime(next, { isNew, now }).filter(({ type }) => type === ANNOUNCED);
  return { status: { conditions: own } };
}
