import { expect, test } from "vitest";
import {
  bgpStatus,
  endpoints,
  pod,
  resource,
  service,
  session,
  snapshotWith,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import { explainCluster } from "../summary/report-fake.ts";

const DEFAULT = "for up to 4 s after a crash, and 20 s after the deletion of its pod";
const HELPS = { restartTimeSeconds: 4 };

test.each([
  [{}, HELPS, "11:59:50", "uncertain", DEFAULT],
  [{}, HELPS, "11:59:30", "unreachable", DEFAULT],
  [{}, { restartTimeSeconds: 10 }, "11:59:50", "uncertain", DEFAULT.replace("4", "10")],
  [{}, {}, "11:59:50", "unreachable", undefined],
  [{ enableGracefulRestart: false }, {}, "11:59:50", "unreachable", undefined],
  [
    { enableGracefulRestart: true },
    {},
    "11:59:30",
    "uncertain",
    "for up to 120 s after a crash or the deletion of its pod",
  ],
])("with a peer %j, sessions %j, and a new speaker pod at %s", (peer, status, at, state, time) => {
  const pending = pod("speaker", "node1", "Pending");
  const metadata = { ...pending.metadata, creationTimestamp: `2026-01-01T${at}Z` };
  const spec = { myASN: 64_512, peerASN: 64_513, peerAddress: "10.0.0.254", ...peer };
  const { problems, services } = explainCluster(
    snapshotWith({
      services: [service("web", "10.0.0.1", { externalTrafficPolicy: "Local" })],
      endpointSlices: [endpoints("web", "node1")],
      pods: [pod("controller", "node2"), { ...pending, metadata }, pod("speaker", "node2")],
      l2Advertisements: [],
      l2Statuses: [],
      bgpAdvertisements: [resource("all", {})],
      bgpPeers: [resource("router", spec)],
      bgpSessions: [session("node2", "Established", "", status)],
    }),
  );
  const ofNode = problems.find(({ subject }) => subject.name === "node1");
  const times = [ofNode?.message, services[0]?.summary].map(
    (text = "") => /for up to [^.]*/.exec(text)?.[0],
  );
  expect([services[0]?.state, ...times]).toEqual([state, time, time]);
});

test("the statuses of a speaker that keeps crashing announce nothing", () => {
  const conditions = [{ type: "Ready", status: "False" }];
  const crashing = { ...pod("speaker", "node1"), status: { phase: "Running", conditions } };
  const { services, sessions } = explainCluster(
    snapshotWith({
      services: [service("web", "10.0.0.1", { externalTrafficPolicy: "Local" })],
      endpointSlices: [endpoints("web", "node1")],
      pods: [pod("controller", "node2"), crashing, pod("speaker", "node2")],
      l2Advertisements: [],
      l2Statuses: [],
      bgpAdvertisements: [resource("all", {})],
      bgpPeers: [resource("router", { myASN: 64_512, peerASN: 64_513, peerAddress: "10.0.0.254" })],
      bgpSessions: ["node1", "node2"].map((node) => session(node, "Established", "", HELPS)),
      bgpStatuses: [bgpStatus("web", "node1", "router")],
    }),
  );
  expect(services[0]).toMatchObject({
    state: "unreachable",
    summary: expect.stringContaining("no speaker is ready there"),
  });
  expect(sessions.map(({ state }) => state)).toEqual(["Unknown", "Established"]);
});
