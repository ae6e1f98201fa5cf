import { describe, expect, test } from "vitest";
import {
  type SourceReport,
  type ExpectedState,
  checkApiTraffic,
  checkReportedState,
  type ServedShare,
  type ReportedService,
  type ReportedState,
} from "./checks.ts";

const WORKS: SourceReport = { state: "reachable", health: "works" };
const DOWN: SourceReport = { state: "unreachable", health: "fails" };
const REACHABLE = { status: "True", reason: "Reachable" };
const ANNOUNCED = { status: "True", reason: "Announced" };
const REFUSED = { status: "False", reason: "ConnectionRefused" };

/** A Service with this condition, for which `doctor` and the live map give the same report. */
function says(report: SourceReport, condition: ReportedService["condition"]): ReportedService {
  return {
    service: "default/web",
    targets: [{ host: "10.0.0.1", port: 80, protocol: "TCP" }],
    condition,
    reports: { doctor: report, page: report },
    isGreenOnPage: report.health === "works",
    awaitsTest: false,
  };
}

function problemsOf(
  reported: ReportedService,
  served: ServedShare,
  expected: ExpectedState = {},
): string {
  const results = new Map([[reported.service, served]]);
  return checkReportedState(
    { services: [reported], findings: [], incidents: [] },
    results,
    expected,
  ).join("\n");
}

describe("the reported state of a Service", () => {
  const healthy = says(WORKS, REACHABLE);
  const down = says(DOWN, REFUSED);
  const untested = says({ state: "untested", health: "notTested" }, ANNOUNCED);
  const uncertain = says(
    { state: "uncertain", health: "fails" },
    { status: "Unknown", reason: "ConnectionTimeout" },
  );

  test.each<[string, ReportedService, ServedShare]>([
    ["works", healthy, "all"],
    ["is down", down, "none"],
    ["is degraded", says({ state: "degraded", health: "fails" }, REFUSED), "some"],
    ["is not tested, and works", untested, "all"],
    ["is not tested, and fails", untested, "none"],
    ["is uncertain, and works", uncertain, "all"],
    ["is uncertain, and fails", uncertain, "none"],
  ])("is right if it %s", (_, reported, served) => {
    expect(problemsOf(reported, served)).toBe("");
  });

  test.each<[string, ReportedService, ServedShare]>([
    ["works according to the condition", { ...down, condition: REACHABLE }, "none"],
    ["works according to the condition", { ...uncertain, condition: ANNOUNCED }, "none"],
    ["works according to page", { ...down, reports: { doctor: DOWN, page: WORKS } }, "some"],
    [
      "is down according to",
      { ...down, targets: [{ host: "10.0.0.1", port: 53, protocol: "UDP" }] },
      "some",
    ],
    ["works according to its color", { ...untested, isGreenOnPage: true }, "none"],
    ["down according to the condition", { ...healthy, condition: REFUSED }, "all"],
    ["down according to doctor", { ...healthy, reports: { doctor: DOWN, page: WORKS } }, "all"],
    ["page doesn't list", { ...healthy, reports: { doctor: WORKS, page: null } }, "all"],
    ["has no condition", { ...healthy, condition: undefined }, "all"],
    ["still awaits its test", { ...untested, awaitsTest: true }, "all"],
  ])("is wrong: %s", (sentence, reported, served) => {
    expect(problemsOf(reported, served)).toContain(sentence);
  });

  test("doesn't count if the client sees something other than the test expects", () => {
    expect(problemsOf(down, "none", { isServed: true })).toMatch(/client fails on default\/web/);
    expect(problemsOf(healthy, "all", { isServed: false })).toMatch(/doesn't affect the client/);
  });
});

describe("a warning NodeDown about node1", () => {
  const subject = { kind: "Node", name: "node1" };
  const reported: ReportedState = {
    services: [],
    findings: [{ severity: "warning", reason: "NodeDown", subject, message: "", nextStep: "" }],
    incidents: [],
  };

  test.each<[ExpectedState, number]>([
    [{ findings: ["warning NodeDown node1"] }, 0],
    [{ findings: ["NodeDown"] }, 0],
    [{ tolerated: ["warning NodeDown", "NoSpeaker"] }, 0],
    [{}, 1],
    [{ tolerated: ["error NodeDown", "NodeDown node2"] }, 1],
    [{ findings: ["NodeDown", "NoSpeaker"] }, 1],
  ])("against %j has %i problems", (expected, count) => {
    expect(checkReportedState(reported, new Map(), expected)).toHaveLength(count);
  });
});

test("a settled Herald neither writes nor reconnects", () => {
  expect(checkApiTraffic({ writes: [], connections: 1 })).toEqual([]);
  expect(checkApiTraffic({ writes: ["patch services"], connections: 0 })).toHaveLength(1);
  expect(checkApiTraffic({ writes: [], connections: 2 })).toHaveLength(1);
});
