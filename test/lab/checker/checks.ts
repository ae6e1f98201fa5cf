/**
 * Compares the state that Herald reports with what a client sees. These functions are pure:
 * `checker.ts` collects their input in a lab.
 */

import type { ServiceReport } from "../../../cli/diagnosis/reports/service-report.ts";
import type { Incident } from "../../../cli/page/model/incidents.ts";
import type { Problem } from "../../../lib/diagnosis/problem.ts";

/**
 * What one source, which is a command of the kubectl plugin or the live map, reports about whether
 * a Service works.
 */
export type SourceReport = Pick<ServiceReport, "state" | "health">;

/** Everything that Herald reports about one Service. */
export interface ReportedService {
  /** The Service, as "namespace/name". */
  readonly service: string;
  /** Each TCP and UDP port of the Service, on each of its IP addresses. */
  readonly targets: readonly ProbeTarget[];
  /** The condition metallb.io/Announced. */
  readonly condition?: { readonly status: string; readonly reason: string } | undefined;
  /**
   * The report of each source, such as "doctor" or "page". Null if that source doesn't list the
   * Service.
   */
  readonly reports: Readonly<Record<string, SourceReport | null>>;
  readonly isGreenOnPage: boolean;
  /** Whether Herald says that it still waits for the result of the Service's connection test. */
  readonly awaitsTest: boolean;
}

/** One port on one IP address of a Service, to which the client tries to connect. */
export interface ProbeTarget {
  readonly host: string;
  readonly port: number;
  readonly protocol: "TCP" | "UDP";
}

/**
 * Everything that Herald reports at one moment: the state of each Service, and the problems that it
 * has found.
 */
export interface ReportedState {
  readonly services: readonly ReportedService[];
  /** The problems that `kubectl herald doctor` lists. */
  readonly findings: readonly Problem[];
  /** The failover history of the live map. */
  readonly incidents: readonly Incident[];
}

/** How many of the client's connections to a Service work. */
export type ServedShare = "all" | "some" | "none";

/**
 * What a test expects the client to see and `kubectl herald doctor` to find. A finding is written
 * as "SEVERITY REASON SUBJECT", such as "warning NodeDown node1". If the severity or the subject is
 * left out, any one matches.
 */
export interface ExpectedState {
  /**
   * Whether the client must be able to use all Services (true), or must fail on at least one
   * (false). If undefined, both outcomes pass.
   */
  readonly isServed?: boolean;
  /** The findings that `doctor` must have. */
  readonly findings?: readonly string[] | undefined;
  /**
   * More findings that `doctor` may have, because they are true but can come and go. A finding that
   * is in neither list fails the check.
   */
  readonly tolerated?: readonly string[] | undefined;
  /**
   * Allows a Service to still wait for its connection test. Set it if the fault can leave no node
   * that is able to test the leader. In a real cluster, the pods on the faulty nodes would soon be
   * NotReady, which ends the wait. The lab's kubelets don't use the switch, so there the pods stay
   * ready.
   */
  readonly mayAwaitTest?: boolean;
}

/** What Herald has asked of the API server in the last `QUIET_MS`. */
export interface RecentApiTraffic {
  /** One line for each write, without the renewals of the Lease. */
  readonly writes: readonly string[];
  readonly connections: number;
}

/**
 * For how long Herald must write nothing to the API server to count as idle. It's longer than the
 * pause between the writes of two programs that undo each other's work, so the check notices such a
 * loop.
 */
export const QUIET_MS = 4_000;
/**
 * The maximum number of new connections to the API server within `QUIET_MS`. An idle Herald opens
 * none, but the count includes kube-proxy, which can reconnect after a fault.
 */
const MAX_CONNECTIONS = 1;

/**
 * Lists what is false or missing in Herald's reported state, with one sentence for each problem.
 * The list is empty if the state is right.
 *
 * @param served how many of the client's connections work, by the Service's "namespace/name"
 */
export function checkReportedState(
  reported: ReportedState,
  served: ReadonlyMap<string, ServedShare>,
  expected: ExpectedState,
): string[] {
  return [
    ...checkClient(served, expected),
    ...reported.services.flatMap((each) => checkService(each, served.get(each.service) ?? "none")),
    ...reported.services
      .filter(({ awaitsTest }) => awaitsTest && expected.mayAwaitTest !== true)
      .map(({ service }) => `${service} still awaits its test`),
    ...checkFindings(reported, expected),
  ];
}

/**
 * Lists the ways in which this traffic exceeds that of an idle Herald, which writes nothing but its
 * Lease. The list is empty if Herald is idle.
 */
export function checkApiTraffic({ writes, connections }: RecentApiTraffic): string[] {
  const wrong: string[] = [];
  if (writes.length > 0) {
    wrong.push(`Herald still writes, ${writes.length} times: ${[...new Set(writes)].join(", ")}`);
  }
  if (connections > MAX_CONNECTIONS) {
    wrong.push(`The nodes still connect to the API server, ${connections} times`);
  }
  return wrong;
}

function checkClient(
  served: ReadonlyMap<string, ServedShare>,
  { isServed }: ExpectedState,
): string[] {
  const failing = [...served].filter(([, share]) => share !== "all").map(([service]) => service);
  if (isServed === true && failing.length > 0) return [`The client fails on ${failing.join(", ")}`];
  if (isServed === false && failing.length === 0) return ["The fault doesn't affect the client"];
  return [];
}

function checkService(reported: ReportedService, served: ServedShare): string[] {
  const { service, condition, reports } = reported;
  const silent = Object.keys(reports).filter((source) => reports[source] === null);
  const wrong = silent.map((source) => `${source} doesn't list ${service}`);
  if (condition === undefined && reported.targets.length > 0) {
    wrong.push(`${service} has no condition`);
  }

  const sayWorks = sourcesThatSayWorks(reported);
  if (served !== "all" && sayWorks.length > 0) {
    wrong.push(`The client fails on ${service}, but it works according to ${sayWorks.join(", ")}`);
  }
  const sayDown = sourcesThatSayDown(reported);
  // Herald tests only TCP ports. So it must not report a Service as down whose UDP port still
  // works.
  const hasUdp = reported.targets.some(({ protocol }) => protocol === "UDP");
  const isUp = hasUdp ? served !== "none" : served === "all";
  if (isUp && sayDown.length > 0) {
    wrong.push(`${service} serves the client, but is down according to ${sayDown.join(", ")}`);
  }
  return wrong;
}

function sourcesThatSayWorks({ condition, reports, isGreenOnPage }: ReportedService): string[] {
  // A true condition with the reason Announced only says that the Service is announced and wasn't
  // tested. That is misleading only if a source knows of a failed test.
  const isTestFailed = Object.values(reports).some((report) => report?.health === "fails");
  const isGood = condition?.status === "True" && (condition.reason === "Reachable" || isTestFailed);
  return [
    ...(isGood ? ["the condition"] : []),
    ...Object.keys(reports).filter((source) => reports[source]?.health === "works"),
    ...(isGreenOnPage ? ["its color on the page"] : []),
  ];
}

function sourcesThatSayDown({ condition, reports }: ReportedService): string[] {
  const withState = (...states: readonly SourceReport["state"][]): string[] =>
    Object.entries(reports)
      .filter(([, report]) => report !== null && states.includes(report.state))
      .map(([source]) => source);
  // The condition is also False for a degraded Service, on which only some clients fail. That
  // doesn't count as down. The test must then expect the finding instead.
  const isFalse = condition?.status === "False" && withState("degraded").length === 0;
  return [
    ...(isFalse ? [`the condition (${condition.reason})`] : []),
    ...withState("unreachable", "pending"),
  ];
}

function checkFindings({ findings }: ReportedState, expected: ExpectedState): string[] {
  const { findings: required = [], tolerated = [] } = expected;
  const missing = required.filter((pattern) => !findings.some((each) => matches(each, pattern)));
  const others = findings.filter(
    (each) => ![...required, ...tolerated].some((pattern) => matches(each, pattern)),
  );
  return [
    ...missing.map((pattern) => `doctor doesn't find "${pattern}"`),
    ...others.map(
      ({ severity, reason, subject, message }) =>
        `doctor also finds "${severity} ${reason} ${subject.name}": ${message}`,
    ),
  ];
}

function matches({ severity, reason, subject }: Problem, pattern: string): boolean {
  const endings = [reason, `${reason} ${subject.name}`];
  return endings.some((ending) => pattern === ending || pattern === `${severity} ${ending}`);
}
