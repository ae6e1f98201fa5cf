/** The checks that need only the objects, and so also work for a state that doesn't exist yet. */

import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { explainObjectFaults } from "../../../lib/diagnosis/reachability/known-faults.ts";
import { splitKey } from "../../../lib/kube/objects.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { annotationProblems } from "./annotation-problems.ts";
import { serviceClassProblems } from "./class-problems.ts";
import { externalIpProblems } from "./external-ip-problems.ts";
import { poolProblems } from "./pool-problems.ts";
import { selectorProblems } from "./selector-problems.ts";

/**
 * The problems that follow from the objects alone. `doctor` reports them, and `simulate` reports
 * those that a change adds. A check belongs here unless it reads what Herald's programs write
 * about their work, which a prediction can't update.
 */
export function objectProblems(
  view: ClusterView,
  serviceCidrs = view.environment?.serviceCidrs ?? [],
): Problem[] {
  return [
    ...faultsOfServices(view),
    ...poolProblems(view, serviceCidrs),
    ...selectorProblems(view),
    ...serviceClassProblems(view),
    ...annotationProblems(view),
    ...externalIpProblems(view),
  ];
}

function faultsOfServices({ services, cluster, table }: ClusterView): Problem[] {
  return [...services].flatMap(([key, entry]) => {
    const isLayer2 = table.firstRowOf(key) !== undefined;
    return explainObjectFaults(entry, cluster, { isLayer2 }).map(
      ({ reason, message, nextStep, command }): Problem => ({
        severity: "error",
        subject: { kind: "Service", ...splitKey(key) },
        reason,
        message,
        nextStep,
        ...(command && { command }),
      }),
    );
  });
}
