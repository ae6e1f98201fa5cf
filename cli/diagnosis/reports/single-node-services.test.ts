import { expect, test } from "vitest";
import { endpoints, snapshotWith } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import { explainCluster } from "../summary/report-fake.ts";

const endpointSlices = [
  endpoints("app", "node2", "node2"),
  endpoints("spread", "node1", "node2"),
  endpoints("web", "node1"),
];

test("names the Services of all types whose pods are on one node, but not as a problem", () => {
  const report = explainCluster(snapshotWith({ endpointSlices }));
  expect(report.singleNodeServices).toEqual([
    { service: "default/web", node: "node1", hasVip: true },
    { service: "default/app", node: "node2", hasVip: false },
  ]);
  expect(report.problems).toEqual([]);
});

test("names none if the cluster has no other node", () => {
  const snapshot = snapshotWith({ endpointSlices });
  const nodes = snapshot.nodes.slice(0, 1);
  expect(explainCluster({ ...snapshot, nodes }).singleNodeServices).toEqual([]);
});
