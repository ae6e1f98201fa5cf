/** What the diagnosis says about a node whose kube-proxy calls its rules out of date. */
import { expect, test } from "vitest";
import { bgpStatus, l2Status, speakerStatus } from "../cluster/snapshot-fake.ts";
import { webWith } from "./reachability-fake.ts";

const fails = [speakerStatus("node2", { kubeProxyFails: true })];
const routesOf = (...nodes: string[]): ReturnType<typeof bgpStatus>[] =>
  nodes.map((node) => bgpStatus("web", node, "router"));

test.each([
  ["its leader", { speakerStatuses: fails, l2Statuses: [l2Status("web", "node2")] }],
  ["a route", { speakerStatuses: fails, bgpStatuses: routesOf("node1", "node2") }],
])("a Service is in doubt if the node has %s", (_, changes) => {
  expect(webWith(changes)).toMatch(/^StaleRules: kube-proxy on node2 says that its rules/);
});

test("a Service works if the node doesn't announce it", () => {
  expect(webWith({ speakerStatuses: fails, bgpStatuses: routesOf("node1") })).toMatch(/^reachable/);
});
