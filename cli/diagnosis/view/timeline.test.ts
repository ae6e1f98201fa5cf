import { expect, test } from "vitest";
import {
  l2Status,
  service,
  snapshotWith,
  speakerStatus,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import { type ServiceMoves, WRITER_LABEL } from "../../../lib/status/speaker-status.ts";
import type { ServiceReport } from "../reports/service-report.ts";
import { explainCluster } from "../summary/report-fake.ts";
import { viewOf } from "./cluster-view.ts";
import { timelineOf } from "./timeline.ts";

/** When node1 became the leader of both Services, by their ServiceL2Statuses. */
const SINCE = "2026-01-01T11:00:00Z";
const WEB = ["default/web"];

function servicesWith(byNode: Record<string, ServiceMoves[]>): readonly ServiceReport[] {
  const snapshot = snapshotWith({
    services: [service("web", "10.0.0.1"), service("api", "10.0.0.2")],
    l2Statuses: [l2Status("web", "node1", "LeaderDead"), l2Status("api", "node1")],
    speakerStatuses: Object.entries(byNode).map(([node, moves]) => speakerStatus(node, { moves })),
  });
  return explainCluster(snapshot).services;
}

test("tells which node took an address from which one, and why, the newest first", () => {
  const failover = { at: SINCE, from: "node2", reason: "LeaderDead" };
  const services = servicesWith({
    node1: [{ ...failover, services: WEB }],
    node2: [{ at: SINCE, from: "node3", reason: "HandedOver", services: WEB }],
    node3: [{ at: "2026-01-01T10:00:00Z", from: "node1", reason: "FirstInRank", services: WEB }],
  });
  const timeline = timelineOf(new Map(services.map(({ service: key, history }) => [key, history])));
  expect(timeline.map((entry) => `${entry.service}: ${entry.message}`)).toEqual([
    "default/api: node1 became the leader.",
    "default/web: Failed over from node2 to node1.",
    "default/web: Handed over from node3 to node2.",
    "default/web: Moved from node1 to node3.",
  ]);
  expect(timeline[1]).toMatchObject({ ...failover, to: "node1" });
  expect(services[1]?.layer2?.why).toBe("Failed over from node2.");
});

test("shows the current leader if no speaker remembers how it took over", () => {
  const [, web] = servicesWith({});
  expect(web?.history.map(({ message }) => message)).toEqual([
    "node1 became the leader. Failed over from another node.",
  ]);
  expect(web?.layer2?.why).toBe("Failed over from another node.");
});

test("has no entry for an isolated node, whose status gives no reason", () => {
  const object = l2Status("web", "node1");
  const l2Statuses = [{ ...object, status: { ...Object(object.status), reason: undefined } }];
  const snapshot = snapshotWith({ services: [service("web", "10.0.0.1")], l2Statuses });
  expect(explainCluster(snapshot).services).toMatchObject([{ history: [] }]);
});

test("leaves out the moves of a former Service with the same name", () => {
  const [, web] = servicesWith({
    node2: [{ at: "2025-01-01T00:00:00Z", from: "node3", reason: "HandedOver", services: WEB }],
  });
  expect(web?.history.map(({ to }) => to)).toEqual(["node1"]);
});

test.each(["Resumed", "InterfacesChanged"])("has no entry for a leader that stayed: %s", (why) => {
  const l2Statuses = [l2Status("web", "node1", why)];
  expect(explainCluster(snapshotWith({ l2Statuses })).services[0]?.history).toEqual([]);
});

test("has no second entry for a leader that was elected again", () => {
  const move = { at: "2026-01-01T10:00:00Z", from: "node2", reason: "LeaderDead" };
  const [api] = servicesWith({ node1: [{ ...move, services: ["default/api"] }] });
  expect(api?.history).toMatchObject([move]);
});

test("a move outlasts its Service and its speaker's pod, unlike that speaker's reports", () => {
  const { metadata, status } = speakerStatus("node1", {
    moves: [{ at: SINCE, from: "node2", reason: "LeaderDead", services: ["default/deleted"] }],
    addressConflicts: [{ address: "10.0.0.1", mac: "02:00:00:00:00:09" }],
  });
  const labels = { [WRITER_LABEL]: "former-pod" };
  const snapshot = snapshotWith({
    speakerStatuses: [{ metadata: { ...metadata, labels }, status }],
  });
  const view = viewOf(snapshot);
  expect(timelineOf(view.moves)).toMatchObject([{ service: "default/deleted", to: "node1" }]);
  expect(view.cluster.reports.conflicts.size).toBe(0);

  const pods = [...snapshot.pods, { metadata: { name: "former", uid: "former-pod" } }];
  expect(viewOf({ ...snapshot, pods }).cluster.reports.conflicts.size).toBe(1);
});
