/** What the plugin reports about Services while nodes fail and return. */
import { expect, test } from "vitest";
import {
  endpoints,
  l2Status,
  NOW,
  reportsDown,
  resource,
  service,
  snapshotWith,
  speakerStatus,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import { explainCluster } from "../summary/report-fake.ts";

test("a Service with all pods on a node that is down has the condition's reason", () => {
  const snapshot = snapshotWith({
    endpointSlices: [endpoints("web", "node3")],
    speakerStatuses: [reportsDown("node1", "node3"), reportsDown("node2", "node3")],
  });
  expect(explainCluster(snapshot).services[0]).toMatchObject({
    state: "unreachable",
    problem: { reason: "NoReadyEndpoint" },
    lostPods: { nodes: ["node3"], lost: 1, ready: 1 },
  });
});

test.each([
  [["node1", "node2"], "untested"],
  [["node1"], "reachable"],
])("after a blackout, with only node1 back, a Service with pods on %j is %s", (homes, state) => {
  const downNodes = ["node2", "node3"].map((node) => ({ node, since: NOW, neverHeard: true }));
  const snapshot = snapshotWith({
    l2Statuses: [l2Status("web", "node1")],
    endpointSlices: [endpoints("web", ...homes)],
    speakerStatuses: [speakerStatus("node1", { downNodes })],
  });
  expect(explainCluster(snapshot).services[0]?.state).toBe(state);
});

test.each([
  [["node1", "node2"], "untested"],
  [["node1"], "reachable"],
])("just after node2 has returned, a Service with pods on %j is %s", (homes, state) => {
  const snapshot = snapshotWith({
    l2Statuses: [l2Status("web", "node1")],
    endpointSlices: [endpoints("web", ...homes)],
    speakerStatuses: [speakerStatus("node1", { startingNodes: ["node2"] })],
  });
  expect(explainCluster(snapshot).services[0]?.state).toBe(state);
});

test("the BGPSessionState that a starting speaker has only created is no session", () => {
  const { sessions, problems } = explainCluster(snapshotWith({ bgpSessions: [resource("a", {})] }));
  expect([sessions, problems]).toEqual([[], []]);
});

test("a new Service whose only node is down isn't called starting", () => {
  const web = service("web", "10.0.0.1", { externalTrafficPolicy: "Local" });
  const snapshot = snapshotWith({
    services: [{ ...web, metadata: { ...web.metadata, creationTimestamp: NOW } }],
    endpointSlices: [endpoints("web", "node3")],
    speakerStatuses: [reportsDown("node1", "node3"), reportsDown("node2", "node3")],
  });
  expect(explainCluster(snapshot).services[0]?.state).toBe("unreachable");
});
