/** Checks the state of each Service. */

import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { describeClosedPorts } from "../../../lib/diagnosis/reachability/connection-result.ts";
import { isScaledToZero } from "../../../lib/diagnosis/reachability/result.ts";
import { keyOf, splitKey } from "../../../lib/kube/objects.ts";
import {
  assignmentConditionOf,
  explainRefusedStatus,
  type ServiceReport,
} from "../reports/service-report.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** Reports the Services whose status the API server refuses to update. */
export function refusedStatusProblems(view: ClusterView): Problem[] {
  // Herald also writes to a Service that is no longer a LoadBalancer, to clean it up.
  return view.snapshot.services.map(keyOf).flatMap((key): Problem[] => {
    const refusal = explainRefusedStatus(key, view);
    if (refusal === undefined) return [];
    const subject = { kind: "Service", ...splitKey(key) };
    return [{ severity: "error", subject, ...refusal }];
  });
}

/**
 * Reports the Services that have no address, aren't reachable, have a port without a listener, or
 * didn't get the address that they request.
 */
export function serviceProblems(view: ClusterView, reports: readonly ServiceReport[]): Problem[] {
  return reports.flatMap(({ service, state, problem, closedPorts }) => {
    const subject = { kind: "Service", ...splitKey(service) };
    const problems: Problem[] = [];
    if (problem !== undefined && state !== "starting") {
      const mayBeIntended = state === "uncertain" || isScaledToZero(problem);
      problems.push({ severity: mayBeIntended ? "warning" : "error", subject, ...problem });
    }
    if (closedPorts !== undefined) {
      const test = view.services.get(service)?.leader?.test;
      problems.push({
        severity: "warning",
        subject,
        reason: "ClosedPorts",
        message: `${describeClosedPorts(closedPorts, test)}, but other ports work.`,
        nextStep:
          "That's normal if your application opens ports on demand, as FTP servers and gateways " +
          "do. Otherwise, check the targetPort of the Service.",
      });
    }
    // RequestRefused means that the Service keeps an address other than the one that it requests.
    const { reason, message = "" } =
      assignmentConditionOf(view.services.get(service)?.object.status) ?? {};
    if (reason === "RequestRefused") {
      problems.push({ severity: "warning", subject, reason, message, nextStep: "" });
    }
    return problems;
  });
}
