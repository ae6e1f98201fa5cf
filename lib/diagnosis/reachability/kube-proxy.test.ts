/** What the diagnosis says about a node whose kube-proxy calls its rules out of date. */
import { expect, test } from "vitest";
import { bgpStatus, l2Status, speakerStatus } from "../cluster/snapshot-fake.ts";
import { webWith } from "./reachability-fake.ts";

const fails = [speakerStatus("node2", { kubeProxyFails: true })];
const isBackup = [speakerStatus("node2", { kubeProxyFails: true, backupRoutes: "NotReady" })];
const routesOf = (...nodes: string[]): ReturnType<typeof bgpStatus>[] =>
  nodes.map((node) => bgpStatus("web", node, "router"));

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
