/**
 * Problems that speakers and controllers report as events: closed ports, and other programs or
 * machines that use a Service's address.
 */
import type { CoreEvent } from "../../kube/objects.ts";
import { ADDRESS_CONFLICT, readConflict } from "../../placement/address-conflict.ts";
import {
  type ClusterView,
  type ServiceEntry,
  subjectKey,
  timeOf,
} from "../cluster/cluster-view.ts";
import { podsOf } from "../cluster/speaker-settings.ts";
import { splitAdvice } from "../explanation.ts";
import type { Problem } from "../problem.ts";
import { poolOfService } from "../reachability/service-state.ts";

/**
 * How long an event counts (milliseconds). Events about a lasting fault are repeated in less than
 * half of this time.
 */
const LASTS_MS: Readonly<Record<string, number>> = {
  SpeakersUnreachable: 11 * 60_000,
  [ADDRESS_CONFLICT]: 11 * 60_000,
  StatusContested: 30_000,
};

export function networkProblems(view: ClusterView): Problem[] {
  return [
    ...unreachableSpeakers(view),
    ...[...view.services.values()].flatMap((entry) => conflictsOf(view, entry)),
  ];
}

/** The speakers that report that they can't reach others. */
export function unreachableSpeakers(view: ClusterView): Problem[] {
  return podsOf(view.snapshot.pods, "speaker").flatMap(({ metadata, spec }) => {
    const node = { kind: "Node", name: spec?.nodeName ?? "" };
    const reasons = ["SpeakersUnreachable", "SpeakersReachable"];
    // A new speaker doesn't know what the former one reported.
    return recent(view, node, reasons, metadata.creationTimestamp);
  });
}

/** Other programs or machines that use the address of the Service. */
function conflictsOf(view: ClusterView, { object, info }: ServiceEntry): Problem[] {
  const { namespace = "", name } = object.metadata;
  const subject = { kind: "Service", namespace, name };
  const pool = poolOfService(info, view.cluster)?.name;
  const conflicts = recent(view, subject, [ADDRESS_CONFLICT])
    .filter(({ message }) => info.ingress.includes(readConflict(message)?.address))
    .map((problem) =>
      pool === undefined
        ? problem
        : {
            ...problem,
            command: `kubectl edit ipaddresspool ${pool} --namespace ${view.snapshot.namespace}`,
          },
    );
  const overwritten = recent(view, subject, ["StatusContested"]).map((problem) => ({
    ...problem,
    command:
      `kubectl get service ${name} --namespace ${namespace} --output ` +
      "yaml --show-managed-fields",
  }));
  return [...conflicts, ...overwritten];
}

/**
 * The latest event with one of these reasons, if it reports a fault that still counts.
 *
 * @param since RFC 3339
 */
function recent(
  { snapshot: { at }, events }: ClusterView,
  subject: Problem["subject"],
  reasons: readonly string[],
  since = "",
): Problem[] {
  const event = events
    .get(subjectKey(subject))
    ?.findLast(({ reason = "" }) => reasons.includes(reason));
  if (event?.reason === undefined || timeOf(event) < since) return [];
  if (!isCurrent(event, at)) return [];
  return [
    { severity: "error", subject, reason: event.reason, ...splitAdvice(event.message ?? "") },
  ];
}

/** Whether the event reports a fault that still counts at this time (RFC 3339). */
export function isCurrent(event: CoreEvent, now: string): boolean {
  const ageMs = Date.parse(now) - Date.parse(timeOf(event));
  return ageMs <= (LASTS_MS[event.reason ?? ""] ?? -Infinity);
}
