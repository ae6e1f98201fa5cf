/** The state of a cluster in one sentence. */

import { countOf } from "../wording.ts";
import type { ClusterReport } from "./cluster-report.ts";
import type { ServiceReport } from "./service-report.ts";

/** What to do about `untestedOverBgp`. */
export const CHECK_THE_ROUTER =
  "BGP doesn't show whether a router accepts a route. Connect from a client behind the router, " +
  "and look at the router's routing table. FRR discards all routes of a neighbor without an " +
  'import policy, and then shows "(Policy)" in "show bgp summary".';

/**
 * For example "2 errors and 1 warning found.", or "No problems found.". Only a connection proves
 * that a Service works.
 */
export function headlineOf(report: Pick<ClusterReport, "problems" | "services">): string {
  const { problems, services } = report;
  const errors = problems.filter(({ severity }) => severity === "error").length;
  const parts = Object.entries({ error: errors, warning: problems.length - errors })
    .filter(([, count]) => count > 0)
    .map(([noun, count]) => countOf(count, noun));
  if (parts.length > 0) return `${parts.join(" and ")} found.`;
  const { length } = untestedOverBgp(services);
  return length === 0 ? "No problems found." : describeUntested(length);
}

/** @param count the number of Services that are announced only over BGP */
export function describeUntested(count: number): string {
  return `Reachability wasn't tested for ${countOf(count, "Service")} with only BGP routes.`;
}

/** The Services that only a router's routes lead to. No speaker can test them. */
export function untestedOverBgp(services: readonly ServiceReport[]): ServiceReport[] {
  return services.filter(
    ({ state, layer2, bgp }) => state === "announced" && layer2 === undefined && bgp.length > 0,
  );
}
