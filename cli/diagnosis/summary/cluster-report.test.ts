import { describe, expect, test } from "vitest";
import { l2Status, node, snapshotWith } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import { backupOf } from "../reports/backup-report.ts";
import { viewOf } from "../view/cluster-view.ts";
import { explainCluster } from "./report-fake.ts";

describe("a healthy cluster", () => {
  const report = explainCluster(snapshotWith());

  test("has no problem", () => {
    expect(report.problems).toEqual([]);
    expect(report.healthy).toBe(true);
  });

  test("says which node answers, since when, and why", () => {
    expect(report.services).toEqual([
      {
        service: "default/web",
        addresses: ["10.0.0.1"],
        pool: "pool",
        state: "reachable",
        health: "works",
        summary:
          "node1 announces 10.0.0.1 over layer 2. " +
          "node2 connected to TCP port 80 in 32 of 32 attempts.",
        layer2: {
          node: "node1",
          since: "2026-01-01T11:00:00Z",
          why: "Initial election.",
          mac: "02:00:00:00:00:01",
          interfaces: [],
        },
        bgp: [],
        history: [
          {
            at: "2026-01-01T11:00:00Z",
            service: "default/web",
            to: "node1",
            reason: "FirstInRank",
            message: "node1 became the leader.",
          },
        ],
      },
    ]);
  });

  test("knows the nodes that can take over", () => {
    expect(backupOf("default/web", viewOf(snapshotWith()))).toEqual({
      next: expect.stringMatching(/node[23]/),
      others: ["node2", "node3"],
    });
    expect(backupOf("default/web", viewOf(snapshotWith({ nodes: [node("node1")] })))).toEqual({
      others: [],
    });
    expect(backupOf("default/web", viewOf(snapshotWith({ l2Statuses: [] })))).toBeUndefined();
  });

  test("survives JSON unchanged", () => {
    expect(JSON.parse(JSON.stringify(report))).toEqual(report);
  });
});

describe("a node", () => {
  test("says what it leads, and why it can't announce", () => {
    const nodes = [
      node("node1"),
      node("node2", { "node.kubernetes.io/exclude-from-external-load-balancers": "" }),
    ];
    const report = explainCluster(snapshotWith({ nodes, l2Statuses: [l2Status("web", "node1")] }));
    expect(report.nodes).toMatchObject([
      { name: "node1", leads: ["default/web"], speaker: "ready" },
      { name: "node2", leads: [], obstacle: expect.stringContaining("has the label") },
    ]);
    expect(report.nodes[0]?.obstacle).toBeUndefined();
  });
});
