/** BGP sessions that aren't established, or that don't announce everything. */

import type { SessionStatus } from "../../status/parse-statuses.ts";
import { seeTroubleshooting } from "../../status/troubleshooting.ts";
import type { Problem } from "../problem.ts";
import { fixForSession, listSessions } from "../reachability/bgp.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { listOf } from "../wording.ts";

/** One problem for each router. */
export function sessionProblems({ snapshot: { namespace }, cluster }: ClusterView): Problem[] {
  // The state is unknown if the node is down, which is a problem of its own.
  const known = cluster.parts.sessions.filter(({ state }) => state !== "Unknown");
  // While another session works, a Service that fails has an error of its own.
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

/** @param sessions either all are established, or none is */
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
