/** What the diagnosis says about a node whose kube-proxy calls its rules out of date. */
import { expect, test } from "vitest";
import {
  bgpStatus,
  l2Status,
  snapshotWith,
  speakerStatus,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import { planMove } from "../serving/planned-move.ts";
import { viewOf } from "../view/cluster-view.ts";
import { problemsOf, webWith } from "./report-fake.ts";

const fails = [speakerStatus("node2", { kubeProxyFails: true })];
const isBackup = [speakerStatus("node2", { kubeProxyFails: true, backupRoutes: "NotReady" })];
const routesOf = (...nodes: string[]): ReturnType<typeof bgpStatus>[] =>
  nodes.map((node) => bgpStatus("web", node, "router"));

test.each([undefined, "KubeProxyFails"])(
  "the node gets one finding, with the backup routes %s",
  (backupRoutes) => {
    // Speakers of 0.2.0 write that value.
    const speakerStatuses = [
      { metadata: { name: "node2" }, status: { kubeProxyFails: true, backupRoutes } },
    ];
    const l2Statuses = [l2Status("web", "node1")];
    expect(problemsOf({ speakerStatuses, l2Statuses })).toEqual([
      "warning KubeProxyFails Node/node2",
    ]);
  },
);

test.each([
  ["its leader", { speakerStatuses: fails, l2Statuses: [l2Status("web", "node2")] }],
  ["a usual route", { speakerStatuses: fails, bgpStatuses: routesOf("node1", "node2") }],
  ["its only route", { speakerStatuses: isBackup, bgpStatuses: routesOf("node2") }],
])("a Service is in doubt if the node has %s", (_, changes) => {
  expect(webWith(changes)).toMatch(/^StaleRules: kube-proxy on node2 says that its rules/);
});

test("a Service works if the node has only a backup route", () => {
  const changes = { speakerStatuses: isBackup, bgpStatuses: routesOf("node1", "node2") };
  expect(webWith(changes)).toMatch(/^reachable: .*kube-proxy on node2/);
});

test("no VIP can be moved to the node", () => {
  const changes = { speakerStatuses: fails, l2Statuses: [l2Status("web", "node1")] };
  expect(planMove(viewOf(snapshotWith(changes)), "default/web", "node2")).toEqual({
    kind: "refused",
    message: expect.stringContaining("kube-proxy"),
  });
});
