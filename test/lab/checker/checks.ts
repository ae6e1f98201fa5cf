/** Compares what Herald says with what a client sees. Pure: `checker.ts` collects the evidence. */
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import type { ServiceReport } from "../../../lib/diagnosis/reports/service-report.ts";

/** What one command or the page says about a Service. */
export type SourceReport = Pick<ServiceReport, "state" | "health">;

/** All that Herald says about one Service. */
export interface ReportedService {
  /** "namespace/name". */
  readonly service: string;
  /** Each TCP and UDP port on each of its IP addresses. */
  readonly targets: readonly ProbeTarget[];
  /** The condition metallb.io/Announced. */
  readonly condition?: { readonly status: string; readonly reason: string } | undefined;
  /** By source, such as "doctor". Null if the source leaves the Service out. */
  readonly reports: Readonly<Record<string, SourceReport | null>>;
  readonly isGreenOnPage: boolean;
  readonly awaitsTest: boolean;
}

export interface ProbeTarget {
  readonly host: string;
  readonly port: number;
  readonly protocol: "TCP" | "UDP";
}

/** All that Herald says at one moment. */
export interface ReportedState {
  readonly services: readonly ReportedService[];
  /** The findings of `doctor`. */
  readonly findings: readonly Problem[];
}

/** How many of the client's connections to a Service work. */
export type ServedShare = "all" | "some" | "none";

/**
 * A finding is written as "SEVERITY REASON SUBJECT", such as "warning NodeDown node1". Without the
 * severity or the subject, any will do.
 */
export interface ExpectedState {
  /** Whether the client is served on all Services. If undefined, either will do. */
  readonly isServed?: boolean;
  /** The findings that `doctor` must have. */
  readonly findings?: readonly string[] | undefined;
  /** The findings that are true too, but can come and go. Any other is wrong. */
  readonly tolerated?: readonly string[] | undefined;
  /**
   * No other node may be able to test the leader. In a real cluster, their pods would soon be
   * NotReady, which ends the wait. The lab's kubelets don't use the switch, so they stay ready.
   */
  readonly mayAwaitTest?: boolean;
}

/** What Herald has asked of the API server in the last `QUIET_MS`. */
export interface RecentApiTraffic {
  /** One line for each write, without the renewals of the Lease. */
  readonly writes: readonly string[];
  readonly connections: number;
}

/** Longer than the pause between the writes of two programs that undo each other's work. */
export const QUIET_MS = 4_000;
/** An idle Herald opens none. The count includes kube-proxy, which can reconnect after a fault. */
const MAX_CONNECTIONS = 1;

/**
 * What is false or missing in Herald's word, one sentence each. Empty if the word is right.
 *
 * @param served by "namespace/name"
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

/** Empty if the traffic is that of an idle Herald, which writes nothing but its Lease. */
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
  if (condition === undefined && reported.targets.length > 0)
    wrong.push(`${service} has no condition`);

  const sayWorks = sourcesThatSayWorks(reported);
  if (served !== "all" && sayWorks.length > 0) {
    wrong.push(`The client fails on ${service}, but it works according to ${sayWorks.join(", ")}`);
  }
  const sayDown = sourcesThatSayDown(reported);
  // Herald tests only TCP, which must not become its verdict on UDP.
  const hasUdp = reported.targets.some(({ protocol }) => protocol === "UDP");
  const isUp = hasUdp ? served !== "none" : served === "all";
  if (isUp && sayDown.length > 0) {
    wrong.push(`${service} serves the client, but is down according to ${sayDown.join(", ")}`);
  }
  return wrong;
}

function sourcesThatSayWorks({ condition, reports, isGreenOnPage }: ReportedService): string[] {
  // With the reason Announced, the condition says that the Service isn't tested.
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
  // The condition is also False if only other clients fail. That needs an expected finding.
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
