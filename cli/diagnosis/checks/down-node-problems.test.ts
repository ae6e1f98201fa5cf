import { describe, expect, test } from "vitest";
import {
  bgpStatus,
  endpoints,
  l2Status,
  pod,
  reportsDown,
  resource,
  service,
  session,
  snapshotWith,
  speakerStatus,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { ClusterReport } from "../summary/cluster-report.ts";
import { explainCluster, problemsOf } from "../summary/report-fake.ts";

describe("a node that is down, while Kubernetes thinks that it's ready", () => {
  const speakerStatuses = [reportsDown("node1", "node2"), reportsDown("node3", "node2")];

  test("is one error while a Service has ready pods there", () => {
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

  test("has no age and no routes in its BGP sessions, whose state is unknown", () => {
    const stale = session("node2", "Established");
    Object.assign(Object(stale.status), { since: "2026-01-01T00:00:00Z", prefixesSent: 2 });
    const { sessions } = explainCluster(snapshotWith({ speakerStatuses, bgpSessions: [stale] }));
    expect(sessions).toMatchObject([{ state: "Unknown", since: "", prefixesSent: 0 }]);
  });

  test("explains why pods stay ready if most nodes are down", () => {
    const most = [reportsDown("node1", "node2", "node3")];
    const [problem] = explainCluster(snapshotWith({ speakerStatuses: most })).problems;
    expect(problem?.nextStep).toMatch(/marks no pod .* more than half/);
  });

  test("is a warning when its pods are no longer ready", () => {
    const endpointSlices = [endpoints("web", "node1")];
    expect(problemsOf({ speakerStatuses, endpointSlices })).toEqual([
      "warning NodeDown Node/node2",
    ]);
  });

  test("is a warning if the policy Local avoids its pods", () => {
    const services = [service("web", "10.0.0.1", { externalTrafficPolicy: "Local" })];
    expect(problemsOf({ speakerStatuses, services })).toEqual(["warning NodeDown Node/node2"]);
  });

  test("announces no Service", () => {
    const bgpStatuses = [bgpStatus("web", "node2", "router")];
    const l2Statuses = [l2Status("web", "node2")];
    const report = explainCluster(snapshotWith({ speakerStatuses, l2Statuses, bgpStatuses }));
    expect(report.services[0]?.layer2).toBeUndefined();
    expect(report.services[0]?.bgp).toEqual([]);
  });
});

describe("a node that advertised a route, and has been down for 3 s", () => {
  const bfd = { bfdProfile: "fast" };

  /**
   * Diagnoses the cluster with these fields in the BGPPeer.
   *
   * @param status fields in the status of another node's session with the same router
   */
  function reportWith(peer: object, status: object, objects: object = {}): ClusterReport {
    const spec = { myASN: 64_512, peerASN: 64_513, peerAddress: "10.0.0.254", ...peer };
    return explainCluster(
      snapshotWith({
        speakerStatuses: [reportsDown("node1", "node2"), reportsDown("node3", "node2")],
        endpointSlices: [endpoints("web", "node1")],
        bfdProfiles: [resource("fast", {})],
        bgpPeers: [resource("router", spec)],
        bgpSessions: [session("node1", "Established", "", status)],
        bgpStatuses: ["node1", "node2"].map((node) => bgpStatus("web", node, "router")),
        ...objects,
      }),
    );
  }

  test.each([
    ["the hold timer runs", {}, {}, "90 s"],
    ["the router has chosen a hold time", {}, { holdTimeSeconds: 9 }, "9 s"],
    ["BFD isn't up", bfd, { bfdStatus: "Down" }, "90 s"],
    ["no other node has this router", { peerAddress: "10.0.0.253" }, {}, "90 s"],
    ["the router has turned the hold timer off", {}, { holdTimeSeconds: 0 }, "indefinitely"],
  ])("is an error if %s", (_, peer, status, time) => {
    const { problems, services } = reportWith(peer, status);
    expect(problems.find(({ reason }) => reason === "NodeDown")).toMatchObject({
      severity: "error",
      message: expect.stringContaining(time),
      nextStep: expect.stringContaining("#choose-a-failover-time"),
    });
    expect(services[0]?.state).toBe("degraded");
  });

  const containerStatuses = [{ state: { terminated: { exitCode: 0 } } }];
  const ended = { ...pod("speaker", "node2"), status: { containerStatuses } };
  const pods = [pod("speaker", "node1"), ended, pod("speaker", "node3")];

  test.each([
    [{}, "11:59:58", "until the restart time of 4 s expires"],
    [{}, "11:59:55", undefined],
    [{ enableGracefulRestart: true }, "11:59:00", "until the restart time of 120 s expires"],
    [{ enableGracefulRestart: false }, "11:59:58", undefined],
  ])("with %j and a crash of its speaker at %s, is used %s", (peer, time, expected) => {
    const terminated = { exitCode: 137, finishedAt: `2026-01-01T${time}Z` };
    const crashed = { ...ended, status: { containerStatuses: [{ state: { terminated } }] } };
    const { problems } = reportWith(
      peer,
      { restartTimeSeconds: 4 },
      { pods: pods.with(1, crashed) },
    );
    const message = problems.find(({ reason }) => reason === "NodeDown")?.message ?? "";
    expect(/until .* expires/.exec(message)?.[0]).toBe(expected);
  });

  test.each([
    ["the hold time is over", { holdTime: "3s" }, {}, {}],
    ["BFD is up", bfd, { bfdStatus: "Up" }, {}],
    ["it has BFD with a router of its own", { ...bfd, peerAddress: "10.0.0.253" }, {}, {}],
    ["the router accepts no session", {}, { bgpStatus: "Idle" }, {}],
    ["it has shut down gracefully", {}, {}, { pods }],
  ])("is a warning if %s", (_, peer, status, objects) => {
    const { problems } = reportWith(peer, status, objects);
    expect(problems.find(({ reason }) => reason === "NodeDown")?.severity).toBe("warning");
  });
});

describe("a node that is only unreachable", () => {
  const since = "2026-01-01T11:59:57.000Z";
  const reporters = ["node1", "node3"];
  const reportsWith = (neverHeard: boolean): ReturnType<typeof speakerStatus>[] =>
    reporters.map((name) =>
      speakerStatus(name, { downNodes: [{ node: "node2", since, neverHeard }] }),
    );
  const refutedReports = reporters.map((reporter) => ({ node: "node2", reporter, since }));
  const configurationStates = [resource("controller", {}, { refutedReports })];

  test.each([
    ["no speaker has heard it", { speakerStatuses: reportsWith(true) }],
    ["it renews its Lease", { speakerStatuses: reportsWith(false), configurationStates }],
  ])("is a warning if %s", (_, objects) => {
    expect(problemsOf(objects)).toEqual(["warning NodeUnreachable Node/node2"]);
    expect(explainCluster(snapshotWith(objects)).services[0]?.lostPods).toBeUndefined();
  });
});
