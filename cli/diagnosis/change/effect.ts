/** One statement of a prediction. */

import type { Problem } from "../../../lib/diagnosis/problem.ts";

/** What a change would do to one object. */
export interface Effect extends Omit<Problem, "severity"> {
  /**
   * `error`: harm that the change adds. `unknown`: something that can't be judged. `warning`: a
   * risk, or a fault that exists already. `note`: something that the change asks for.
   */
  readonly severity: Problem["severity"] | "unknown" | "note";
}

const SEVERITIES: readonly Effect["severity"][] = ["error", "unknown", "warning", "note"];

/** The effects with the errors first, and otherwise in the same order. */
export function bySeverity(effects: readonly Effect[]): Effect[] {
  return SEVERITIES.flatMap((wanted) => effects.filter(({ severity }) => severity === wanted));
}
