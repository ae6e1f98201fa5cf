/** The state of a cluster in one sentence. */

import { countOf } from "../wording.ts";
import type { ClusterReport } from "./cluster-report.ts";

/**
 * For example "2 errors and 1 warning found.", or "No problems found.". Only a connection proves
 * that a Service works.
 */
export function headlineOf({ problems }: Pick<ClusterReport, "problems">): string {
  const errors = problems.filter(({ severity }) => severity === "error").length;
  const parts = [countOf(errors, "error"), countOf(problems.length - errors, "warning")].filter(
    (part) => !part.startsWith("0 "),
  );
  return parts.length === 0 ? "No problems found." : `${parts.join(" and ")} found.`;
}
