/**
 * Checks for BGP sessions that aren't established or don't announce everything, and for nodes that
 * send backup routes.
 */

import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { fixForSession, listSessions } from "../../../lib/diagnosis/reachability/bgp.ts";
import type { SessionStatus } from "../../../lib/status/parse-statuses.ts";
import { type BackupReason, speakerStatusOf } from "../../../lib/status/speaker-status.ts";
import { seeTroubleshooting } from "../../../lib/status/troubleshooting.ts";
import { listOf } from "../../../lib/wording.ts";
import type { ClusterView } from "../view/cluster-view.ts";

const BACKUP_ROUTES: Record<BackupReason, { readonly cause: string; readonly nextStep: string }> = {
  NotReady: {
    cause: "it's NotReady, and has lost kube-proxy or the API server",
    nextStep: "Check the kubelet and kube-proxy on that node.",
  },
  Booting: {
    cause: "it has just booted, and kube-proxy has no rules yet",
    nextStep: "Wait for up to 30 seconds.",
  },
};

/**
 * Returns a warning for each node that sends backup routes, which are routes that routers use only
 * if no other node has a normal one. A speaker that isn't ready counts too, because Kubernetes
 * usually says that of all pods on a NotReady node.
 */
export function backupRouteProblems({ snapshot, cluster, downNodes }: ClusterView): Problem[] {
  return snapshot.speakerStatuses.flatMap((object): Problem[] => {
    const { name } = object.metadata;
    const { backupRoutes } = speakerStatusOf(object);
    const mayRun = cluster.parts.speakers.all.has(name) && !downNodes.has(name);
    if (backupRoutes === undefined || !mayRun) return [];
    const { cause, nextStep } = Object.hasOwn(BACKUP_ROUTES, backupRoutes)
      ? BACKUP_ROUTES[backupRoutes]
      : { cause: `it reports ${backupRoutes}`, nextStep: "Read the log of its speaker." };
    const message = `${name} sends backup routes, so routers prefer other nodes, because ${cause}.`;
    const subject = { kind: "Node", name };
    return [{ severity: "warning", subject, reason: "BackupRoutes", message, nextStep }];
  });
}

/** Returns one problem for each router with which a BGP session is down or has an error. */
export function sessionProblems({ snapshot: { namespace }, cluster }: ClusterView): Problem[] {
  // A session's state is unknown if its speaker is away, which another check reports.
  const known = cluster.parts.sessions.filter(({ state }) => state !== "Unknown");
  // While any session works, a broken one is only a warning. If a Service fails because of it, that
  // Service gets an error of its own.
  const isAnyUp = known.some(({ state }) => state === "Established");
  return [...Map.groupBy(known, ({ peer }) => peer)].flatMap(([peer, sessions]): Problem[] => {
    const down = sessions.filter(({ state }) => state !== "Established");
    const faulty =
      down.length > 0 ? down : sessions.filter(({ lastError }) => lastError !== undefined);
    if (faulty.length === 0) return [];
    return [
      {
        severity: isAnyUp ? "warning" : "error",
        subject: { kind: "Router", name: peer },
        reason: "BgpSessionDown",
        message: describeSessions(peer, faulty),
        nextStep:
          fixForSession(firstWithError(faulty)) ??
          seeTroubleshooting("a-router-doesnt-receive-the-routes"),
        command: listSessions(namespace),
      },
    ];
  });
}

function firstWithError(sessions: readonly SessionStatus[]): SessionStatus | undefined {
  return sessions.find(({ lastError }) => lastError !== undefined);
}

/**
 * Says in a sentence what is wrong with these sessions with one router.
 *
 * @param sessions either all are established, or none is
 */
function describeSessions(peer: string, sessions: readonly SessionStatus[]): string {
  const nodes = listOf(sessions.map(({ node }) => node).toSorted());
  const [noun, has, isNot] =
    sessions.length === 1 ? ["session", "has", "isn't"] : ["sessions", "have", "aren't"];
  const subject = `The BGP ${noun} of ${nodes} with ${peer}`;
  const error = firstWithError(sessions)?.lastError ?? "";
  return sessions[0]?.state === "Established"
    ? `${subject} ${has} a problem: ${error}`
    : `${subject} ${isNot} established. ${error}`.trimEnd();
}
