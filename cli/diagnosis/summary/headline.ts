/** The state of a cluster in two sentences. */

import { isError, type Problem } from "../../../lib/diagnosis/problem.ts";
import { countOf } from "../../../lib/wording.ts";
import type { ServiceReport } from "../reports/service-report.ts";
import type { ClusterReport } from "./cluster-report.ts";

/** The sentence that tells users the limits of the connection test behind the state `reachable`. */
export const TEST_SCOPE =
  "Herald tests only TCP ports, and only from another node, not from your clients' networks.";

/** Counts the problems in a sentence: "2 errors and 1 warning found.", or "No problems found.". */
export function headlineOf(problems: readonly Problem[]): string {
  const errors = problems.filter(isError).length;
  const parts = Object.entries({ error: errors, warning: problems.length - errors })
    .filter(([, count]) => count > 0)
    .map(([noun, count]) => countOf(count, noun));
  return parts.length === 0 ? "No problems found." : `${parts.join(" and ")} found.`;
}

/**
 * Sums up the cluster in a sentence, for example "2 of 2 Services are reachable, and 3 of 3 nodes
 * have a ready speaker.".
 */
export function summaryOf({ services, nodes }: ClusterReport): string {
  const ready = nodes.filter(({ speaker }) => speaker === "ready").length;
  const have = nodes.length === 1 ? "has" : "have";
  const speakers = `${ready} of ${countOf(nodes.length, "node")} ${have} a ready speaker`;
  return `${countStates(services).join(", ")}, and ${speakers}.`;
}

/** The name of each state of a Service in tables and sentences, with the best state first. */
export const STATE_NAMES: Readonly<Record<ServiceReport["state"], string>> = {
  reachable: "reachable",
  untested: "not tested",
  starting: "starting",
  uncertain: "uncertain",
  degraded: "degraded",
  unreachable: "unreachable",
  pending: "pending",
};

/**
 * Counts the Services in each state, for example ["2 of 3 Services are reachable", "1 is not
 * tested"].
 */
export function countStates(services: readonly Pick<ServiceReport, "state">[]): string[] {
  if (services.length === 0) return ["There are no Services"];
  return Object.entries(STATE_NAMES)
    .map(([wanted, name]) => ({ name, all: services.filter(({ state }) => state === wanted) }))
    .filter(({ all }) => all.length > 0)
    .map(({ name, all: { length } }, index) => {
      const total = index === 0 ? ` of ${countOf(services.length, "Service")}` : "";
      return `${length}${total} ${length === 1 ? "is" : "are"} ${name}`;
    });
}
