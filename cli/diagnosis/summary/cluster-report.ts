/**
 * Diagnoses a whole cluster: every Service, pool, node, and BGP session, and everything that is
 * wrong. The result is plain data that already contains the sentences for the user. `kubectl
 * herald` and the other interfaces show it as it is, so that they all say the same.
 */

import { isError, type Problem } from "../../../lib/diagnosis/problem.ts";
import { speakerClassProblems } from "../checks/class-problems.ts";
import { configurationProblems } from "../checks/configuration-problems.ts";
import { deletionProblems } from "../checks/deletion-problems.ts";
import { downNodeProblems } from "../checks/down-node-problems.ts";
import { environmentProblems } from "../checks/environment-problems.ts";
import { networkProblems } from "../checks/network-problems.ts";
import { objectProblems } from "../checks/object-problems.ts";
import { reportedPoolProblems } from "../checks/pool-problems.ts";
import { programProblems } from "../checks/program-problems.ts";
import { serviceLbProblems } from "../checks/service-lb-problems.ts";
import { refusedStatusProblems, serviceProblems } from "../checks/service-problems.ts";
import { backupRouteProblems, sessionProblems } from "../checks/session-problems.ts";
import { type NodeReport, nodeReports } from "../reports/node-report.ts";
import { poolReport, type PoolReport } from "../reports/pool-report.ts";
import { serviceReport, type ServiceReport } from "../reports/service-report.ts";
import { sessionReport, type SessionReport } from "../reports/session-report.ts";
import { type SingleNodeService, singleNodeServicesOf } from "../reports/single-node-services.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** The diagnosis of a whole cluster. `kubectl herald status --output json` prints it. */
export interface ClusterReport {
  /** When the objects were read (RFC 3339). */
  readonly at: string;
  /** Herald's own namespace. */
  readonly namespace: string;
  /** True if none of the problems is an error. Warnings don't count. */
  readonly healthy: boolean;
  /** Everything that is wrong, with errors before warnings. */
  readonly problems: readonly Problem[];
  readonly services: readonly ServiceReport[];
  /**
   * The Services whose pods are all on one node, also those that aren't of type LoadBalancer.
   * They're shown as advice, not as problems.
   */
  readonly singleNodeServices: readonly SingleNodeService[];
  readonly pools: readonly PoolReport[];
  readonly nodes: readonly NodeReport[];
  readonly sessions: readonly SessionReport[];
}

/** Runs all checks on a snapshot that is already parsed into a view, and returns the report. */
export function reportOf(view: ClusterView): ClusterReport {
  const { snapshot, cluster, environment } = view;
  const services = [...view.services.values()].map((entry) => serviceReport(entry, view));
  const pools = snapshot.pools.map((pool) => poolReport(pool, view));
  const nodes = nodeReports(view);
  const problems = [
    ...(environment === undefined ? [] : environmentProblems(environment, snapshot, pools)),
    ...serviceLbProblems(view),
    ...downNodeProblems(view, services),
    ...refusedStatusProblems(view),
    ...configurationProblems(view),
    ...programProblems(view, nodes),
    ...serviceProblems(view, services),
    ...sessionProblems(view),
    ...backupRouteProblems(view),
    ...networkProblems(view),
    ...objectProblems(view),
    ...reportedPoolProblems(view, pools, services),
    ...speakerClassProblems(view),
    ...deletionProblems(view),
  ];
  const unique = withoutDuplicates(problems);
  return {
    at: snapshot.at,
    namespace: snapshot.namespace,
    healthy: !unique.some(isError),
    problems: [...unique.filter(isError), ...unique.filter((problem) => !isError(problem))],
    services,
    singleNodeServices: singleNodeServicesOf(view),
    pools,
    nodes,
    sessions: cluster.parts.sessions.map(sessionReport),
  };
}

/** Keeps one problem per reason and subject. Several speakers can report the same one. */
function withoutDuplicates(problems: readonly Problem[]): Problem[] {
  const byKey = new Map<string, Problem>();
  for (const problem of problems.toReversed()) {
    byKey.set(JSON.stringify([problem.reason, problem.subject]), problem);
  }
  return [...byKey.values()].toReversed();
}
