/** Services without an address, with one that isn't reachable, or with a refused request. */
import { splitKey } from "../../kube/objects.ts";
import type { Problem } from "../problem.ts";
import { isOnPurpose } from "../reachability/result.ts";
import { assignmentOf, type ServiceReport } from "../reports/service-report.ts";
import type { ClusterView } from "../view/cluster-view.ts";

export function serviceProblems(view: ClusterView, reports: readonly ServiceReport[]): Problem[] {
  return reports.flatMap(({ service, state, problem }) => {
    const subject = { kind: "Service", ...splitKey(service) };
    const problems: Problem[] = [];
    if (problem !== undefined && state !== "starting") {
      const mayBeIntended = state === "uncertain" || isOnPurpose(problem);
      problems.push({ severity: mayBeIntended ? "warning" : "error", subject, ...problem });
    }
    // The Service keeps an address other than the one that it requests.
    const { reason, message = "" } = assignmentOf(view.services.get(service)?.object.status) ?? {};
    if (reason === "RequestRefused") {
      problems.push({ severity: "warning", subject, reason, message, nextStep: "" });
    }
    return problems;
  });
}
