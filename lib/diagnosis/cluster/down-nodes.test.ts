import { describe, expect, it } from "vitest";
import { explainCluster } from "../reports/cluster-report.ts";
import { problemsOf } from "../reports/report-fake.ts";
import { downNodesOf } from "./down-nodes.ts";
import {
  bgpStatus,
  endpoints,
  l2Status,
  reportsDead,
  service,
  snapshotWith,
} from "./snapshot-fake.ts";

/** Nodes are letters. "a:bc" means that a reports b and c dead. */
function down(ready: string, ...reports: string[]): string {
  const statuses = reports.map((report) => {
    const [reporter = "", dead = ""] = report.split(":");
    return reportsDead(reporter, ...dead.split(""));
  });
  return [...downNodesOf(statuses, new Set(ready)).keys()].toSorted().join("");
}

describe("the vote on dead nodes", () => {
  it.each([
    ["both survivors of three agree", "abc", ["a:c", "b:c"], "c"],
    ["the only survivor of two reports", "ab", ["a:b"], "b"],
    ["the only survivor of three reports", "abc", ["a:bc", "b:c"], "bc"],
    ["three observers of many agree", "abcdefghijkl", ["a:l", "b:l", "c:l"], "l"],
    ["Kubernetes has noticed too", "ab", ["a:c", "b:c"], "c"],
    ["a dead node's last report names a node that is back", "abc", ["a:b", "c:a"], "a"],
    ["one speaker of three lies", "abc", ["a:c"], ""],
    ["one speaker repeats its lie", "abc", ["a:ccc"], ""],
    ["one speaker also accuses a witness", "abcd", ["a:cd"], ""],
    ["two speakers of many lie", "abcdefghijkl", ["a:l", "b:l"], ""],
    ["two halves can't reach each other", "abcd", ["a:cd", "b:cd", "c:ab", "d:ab"], ""],
    ["the reporters have no ready speaker", "ab", ["x:b", "y:b", "z:b"], ""],
  ])("%s", (_, ready, reports, expected) => {
    expect(down(ready, ...reports)).toBe(expected);
  });
});

describe("a node that is down, while Kubernetes thinks that it's ready", () => {
  const speakerStatuses = [reportsDead("node1", "node2"), reportsDead("node3", "node2")];

  it("is one error while a Service has ready pods there", () => {
    const report = explainCluster(snapshotWith({ speakerStatuses }));
    expect(problemsOf({ speakerStatuses })).toEqual(["error NodeDown Node/node2"]);
    expect(report.nodes[1]).toMatchObject({
      ready: true,
      down: { since: "2026-01-01T11:59:57.000Z" },
      speaker: "notReady",
    });
    expect(report.services[0]).toMatchObject({
      state: "degraded",
      summary: "1 of 2 ready endpoints is on node2, which is down, so some connections fail.",
    });
  });

  it("explains why pods stay ready if most nodes are down", () => {
    const most = [reportsDead("node1", "node2", "node3")];
    const [problem] = explainCluster(snapshotWith({ speakerStatuses: most })).problems;
    expect(problem?.nextStep).toMatch(/marks no pod .* more than half/);
  });

  it("is a warning when its pods are no longer ready", () => {
    const endpointSlices = [endpoints("web", "node1")];
    expect(problemsOf({ speakerStatuses, endpointSlices })).toEqual([
      "warning NodeDown Node/node2",
    ]);
  });

  it("is a warning if the policy Local avoids its pods", () => {
    const services = [service("web", "10.0.0.1", { externalTrafficPolicy: "Local" })];
    expect(problemsOf({ speakerStatuses, services })).toEqual(["warning NodeDown Node/node2"]);
  });

  it("announces no Service", () => {
    const bgpStatuses = [bgpStatus("web", "node2", "router")];
    const l2Statuses = [l2Status("web", "node2")];
    const report = explainCluster(snapshotWith({ speakerStatuses, l2Statuses, bgpStatuses }));
    expect(report.services[0]?.layer2).toBeUndefined();
    expect(report.services[0]?.bgp).toEqual([]);
  });
});
