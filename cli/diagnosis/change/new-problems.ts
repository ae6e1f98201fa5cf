/** What `doctor` would find after a change, but doesn't find before it. */

import type { Problem } from "../../../lib/diagnosis/problem.ts";
import type { CustomResource } from "../../../lib/kube/objects.ts";
import type { Reason } from "../../../lib/reasons/reasons.ts";
import { objectProblems } from "../checks/object-problems.ts";
import { type ClusterOutcome, withoutAddresses } from "./cluster-outcome.ts";
import type { Effect } from "./effect.ts";

/** The findings whose reason has another name as an effect. */
const EFFECT_REASONS: Readonly<Partial<Record<Reason, Reason>>> = { PoolHasHostBits: "HostBits" };

/** Runs the checks of the objects on both outcomes, and returns the problems that are new. */
export function newProblems(
  before: ClusterOutcome,
  after: ClusterOutcome,
  serviceCidrs: readonly CustomResource[],
): Effect[] {
  const known = new Set(objectProblems(before.serving.view, serviceCidrs).map(identityOf));
  return objectProblems(after.serving.view, serviceCidrs)
    .filter((problem) => !known.has(identityOf(problem)))
    .map(({ severity, subject, reason, message, nextStep }) => {
      const { chosen = [] } = after.services.get(`${subject.namespace}/${subject.name}`) ?? {};
      return {
        severity,
        subject,
        reason: EFFECT_REASONS[reason] ?? reason,
        message: withoutAddresses(message, (each) => chosen.includes(each), "its new IP"),
        nextStep,
      };
    });
}

/** A problem is old if its object has it already, because a partial repair changes its message. */
function identityOf({ subject, reason }: Problem): string {
  const { kind, namespace, name } = subject;
  return JSON.stringify([kind, namespace, name, reason]);
}
