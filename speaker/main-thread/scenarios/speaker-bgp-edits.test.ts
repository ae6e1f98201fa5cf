import { afterEach, beforeEach, expect, test } from "vitest";
import { KubeError } from "../../../lib/kube/client.ts";
import {
  bgpAdvertisements,
  bgpPeers,
  ipAddressPools,
  nodes,
  pods,
  serviceBgpStatuses,
  speakerStatuses,
} from "../../../lib/kube/objects.ts";
import { speakerStatusOf } from "../../../lib/status/speaker-status.ts";
import { PEER_SPEC, sessionStates, startBgpCluster, stopCluster } from "./bgp-cluster-fake.ts";
import { addService, type Cluster, namespace, setPool } from "./cluster-fake.ts";

let cluster: Cluster;

beforeEach(async () => {
  cluster = await startBgpCluster();
});

afterEach(() => stopCluster(cluster));

async function edit(fields: object, waitMs = 12_000): Promise<void> {
  const spec = { ...PEER_SPEC, ...fields };
  cluster.api.put(bgpPeers, { metadata: { name: "router", namespace }, spec });
  await cluster.clock.advance(waitMs);
}

test.each([
  [{ myASN: 65_000 }, { open: { asn: 65_000 } }],
  [{ localASN: 65_001 }, { open: { asn: 65_001 } }],
  [{ holdTime: "9s" }, { open: { holdTimeSeconds: 9 } }],
  // TCP ends the connection within the hold time, although it counts from the next keepalive.
  [{ holdTime: "9s" }, { sendLimitMs: 6_000 }],
  [{ keepaliveTime: "1s", holdTime: "90s" }, { sendLimitMs: 89_000 }],
  [{ keepaliveTime: "3s" }, { open: { holdTimeSeconds: 9 } }],
  [{ routerID: "0.0.0.9" }, { open: { identifier: 9 } }],
  [{ enableGracefulRestart: true }, { open: { gracefulRestart: { seconds: 120 } } }],
  [{ enableGracefulRestart: false }, { open: { gracefulRestart: undefined } }],
  [{ dualStackAddressFamily: true }, { open: { families: ["IPv4", "IPv6"] } }],
  [{ peerAddress: "172.20.0.2" }, { target: { address: "172.20.0.2" } }],
  [{ peerAddress: undefined, interface: "eth1" }, { target: { device: "eth1" } }],
  [{ peerPort: 1790 }, { target: { port: 1790 } }],
  [{ sourceAddress: "172.20.0.99" }, { target: { sourceAddress: "172.20.0.99" } }],
  [{ vrf: "red" }, { target: { device: "red" } }],
  [{ password: "s3cret" }, { target: { password: "s3cret" } }],
])("the router sees the edit %j on all nodes at once", async (fields, connection) => {
  await edit(fields, 150);
  expect(cluster.router.connections).toMatchObject([connection, connection]);
});

test.each([
  [{}, { holdTime: "1m30s", keepaliveTime: "30s", peerPort: 179, localASN: PEER_SPEC.myASN }],
  [{}, { dualStackAddressFamily: false, ebgpMultiHop: false }],
  [{}, { password: "", passwordSecret: {}, vrf: "", bfdProfile: "", nodeSelectors: [{}] }],
  [{}, { holdTime: "90s", keepaliveTime: "1s", connectTime: "1s" }],
  [{}, { sourceAddress: "172.20.0.11" }],
  [{}, { peerASN: undefined, dynamicASN: "external" }],
  // The router offers a hold time of 120 s, so both values negotiate the same one.
  [{ holdTime: "120s" }, { holdTime: "180s" }],
])("no session is reset between %j and %j, which mean the same", async (first, second) => {
  await edit(first);
  const before = [...cluster.router.connections];
  for (const fields of [second, first]) {
    await edit(fields);
    expect(cluster.router.connections.filter((each) => before.includes(each))).toHaveLength(2);
  }
});

test("the next connection uses an edit that needed no reset", async () => {
  await edit({ holdTime: "120s" });
  await edit({ holdTime: "180s" });
  for (const { events } of cluster.router.connections.splice(0)) events.onEnd("connection reset");
  await cluster.clock.advance(1_000);
  const next = {
    target: { wasOwnSession: false },
    open: { holdTimeSeconds: 180 },
  };
  expect(cluster.router.connections).toMatchObject([next, next]);
});

test("without its sourceAddress, a session moves to the one that the kernel chooses", async () => {
  await edit({ sourceAddress: "172.20.0.99" });
  await edit({});
  const moved = { target: { sourceAddress: undefined, wasOwnSession: false } };
  expect(cluster.router.connections).toMatchObject([moved, moved]);
});

test.each([
  ["edited", () => edit({ routerID: "0.0.0.8" }), 0],
  ["deleted", () => cluster.api.remove(bgpPeers, { name: "router", namespace }), 2],
])("after a BGPPeer was %s, nodes wait until FRR is ready", async (_, change, notifications) => {
  const { router, clock } = cluster;
  const closing = Promise.withResolvers<void>();
  router.closing = closing.promise;
  await change();
  await clock.advance(1_000);
  await edit({ routerID: "0.0.0.9" });
  expect([router.connections, router.notifications]).toEqual([[], notifications]);
  closing.resolve();
  await clock.advance(90);
  expect(router.connections).toHaveLength(0);
  await clock.advance(20);
  expect(router.connections).toMatchObject([{ open: { identifier: 9 } }, {}]);
});

test.each(["router", "renamed"])(
  "a deleted BGPPeer returns as %j when FRR is ready",
  async (name) => {
    const { api, clock, router } = cluster;
    const closing = Promise.withResolvers<void>();
    router.closing = closing.promise;
    api.remove(bgpPeers, { name: "router", namespace });
    await clock.advance(10);
    api.put(bgpPeers, { metadata: { name, namespace }, spec: PEER_SPEC });
    await clock.advance(10);
    addService(api, "svc2", "172.20.255.201");
    await clock.advance(1_000);
    expect(router.connections).toEqual([]);
    closing.resolve();
    await clock.advance(110);
    expect(router.routes()).toEqual(["172.20.255.200/32", "172.20.255.201/32"]);
  },
);

test("the log and the metrics show that a BGPPeer was deleted, and is back", async () => {
  const newLines = (): unknown[] => cluster.logged.splice(0).map(({ fields }) => fields?.["msg"]);
  newLines();
  cluster.api.remove(bgpPeers, { name: "router", namespace });
  await cluster.clock.advance(1_000);
  const ended = "This node ended the BGP session with 172.20.0.1";
  expect(newLines()).toEqual([ended, ended]);
  expect(await cluster.metrics.get("node1")?.registry.metrics()).not.toContain('protocol="bgp"');
  await edit({});
  const back = "The BGP session with 172.20.0.1 is established";
  expect(newLines()).toEqual([back, back]);
});

test("a node that two BGPPeers for the same router select has one session", async () => {
  cluster.api.put(nodes, { metadata: { name: "node1", labels: { rack: "a", row: "b" } } });
  await edit({ nodeSelectors: [{ matchLabels: { rack: "a" } }] });
  const spec = { ...PEER_SPEC, nodeSelectors: [{ matchLabels: { row: "b" } }] };
  cluster.api.put(bgpPeers, { metadata: { name: "second", namespace }, spec });
  await cluster.clock.advance(1_000);
  expect(cluster.router.connections).toHaveLength(1);
});

test("a node leaves the last valid version of a BGPPeer when it loses the label", async () => {
  cluster.api.put(nodes, { metadata: { name: "node1", labels: { rack: "a" } } });
  await edit({ nodeSelectors: [{ matchLabels: { rack: "a" } }] });
  await edit({ nodeSelectors: [{ matchExpressions: [{ key: "rack", operator: "Near" }] }] });
  expect(cluster.router.connections).toHaveLength(1);
  cluster.api.put(nodes, { metadata: { name: "node1" } });
  await cluster.clock.advance(1_000);
  expect(cluster.router.connections).toEqual([]);
});

test.each([
  { sourceAddress: "172.20.0.99" },
  { peerAddress: "172.20.0.2" },
  { peerPort: 1790 },
  { vrf: "red" },
])("the router drops the routes at once if the new session has other ends: %j", async (fields) => {
  await edit({ enableGracefulRestart: true });
  await edit({ enableGracefulRestart: true, ...fields });
  expect(cluster.router.notifications).toBe(2);
});

test("nodes don't wait for a dead router when you name another one", async () => {
  cluster.router.closing = new Promise(() => {});
  await edit({ peerAddress: "172.20.0.2" }, 150);
  expect(cluster.router.connections).toHaveLength(2);
});

test("a reset doesn't last until the node has read all its sockets", async () => {
  await edit({ holdTime: "9s" }, 150);
  expect(cluster.router.connections[0]?.target.wasOwnSession).toBe(true);
});

test("an edit doesn't take the session from another program that has it", async () => {
  cluster.router.refusal = "taken";
  for (const { events } of cluster.router.connections.splice(0)) events.onEnd("connection reset");
  await cluster.clock.advance(3_000);
  cluster.router.refusal = undefined;
  await edit({ holdTime: "9s" }, 150);
  expect(cluster.router.connections[0]?.target.wasOwnSession).toBe(false);
});

test("nodes return at once if FRR's former BFD session ends the new session", async () => {
  await edit({ holdTime: "9s" }, 150);
  for (const { events } of cluster.router.connections.splice(0)) events.onEnd("connection reset");
  await cluster.clock.advance(100);
  expect(cluster.router.connections).toHaveLength(2);
});

test("a router that refuses right after a reset doesn't cost the connectTime", async () => {
  cluster.router.refusal = "connection reset";
  await edit({ holdTime: "9s", connectTime: "120s" }, 1_000);
  cluster.router.refusal = undefined;
  await cluster.clock.advance(200);
  expect(cluster.router.connections).toHaveLength(2);
});

test("the quick attempts after a reset don't use up those of every second", async () => {
  cluster.router.refusal = "connection reset";
  await edit({ holdTime: "9s" }, 10_000);
  cluster.router.refusal = undefined;
  await cluster.clock.advance(1_000);
  expect(cluster.router.connections).toHaveLength(2);
});

test("a clash of router IDs advises routerID, and not another source address", async () => {
  const addresses = [{ type: "InternalIP", address: "10.0.0.1" }];
  cluster.api.put(nodes, { metadata: { name: "node1" }, status: { addresses } });
  await edit({ myASN: PEER_SPEC.peerASN, routerID: "0.0.0.1" });
  const advice = { lastError: expect.stringMatching(/same router ID .* Set routerID [^.]+\.$/) };
  expect(sessionStates(cluster)).toMatchObject([advice, advice]);
});

test.each([
  [{ sourceAddress: "172.20.0.99" }, "connection refused"],
  [{ peerAddress: undefined, interface: "eth1" }, "connection refused"],
  // The session is established, but has no next hop for IPv6.
  [{ dualStackAddressFamily: true }, undefined],
])("the problem of a BGPPeer with %j doesn't advise a source address", async (fields, refusal) => {
  const addresses = [{ type: "InternalIP", address: "10.0.0.1" }];
  cluster.api.put(nodes, { metadata: { name: "node1" }, status: { addresses } });
  setPool(cluster.api, ["172.20.255.200/32", "fd00::1/128"]);
  addService(cluster.api, "svc6", "fd00::1");
  cluster.router.refusal = refusal;
  await edit(fields);
  const problem = { lastError: expect.stringMatching(/^(?!.*set sourceAddress)./) };
  expect(sessionStates(cluster)).toMatchObject([problem, problem]);
});

test("a node that has booted sends backup routes while it waits for kube-proxy", async () => {
  cluster.uptimeMs = 60_000;
  await cluster.start("node3");
  const [usual, , booted] = cluster.router.connections.map(({ attributes }) => attributes);
  // A backup route has a longer AS path.
  const prefix = "172.20.255.200/32";
  expect(booted?.get(prefix)?.length).toBeGreaterThan(usual?.get(prefix)?.length ?? Infinity);
  await cluster.clock.advance(30_000);
  expect(booted).toEqual(usual);
});

test("a node without a peer says nothing about backup routes when it boots", async () => {
  cluster.api.remove(bgpPeers, { name: "router", namespace });
  cluster.uptimeMs = 60_000;
  await cluster.start("node3");
  expect(JSON.stringify([cluster.logged, cluster.api.peekAll(speakerStatuses)])).not.toMatch(
    /Booting/,
  );
});

test.each([
  ["sends backup routes", "all it needs", ["NotReady"]],
  ["keeps its routes", "no speaker", []],
  ["keeps its routes", "no network", []],
  ["keeps its routes", "no advertisement", []],
])("a NotReady node %s if the only Ready one has %s", async (_, has, reasons) => {
  const { api, clock } = cluster;
  const labels = { rack: "a" };
  const status = { conditions: [{ type: "Ready", status: "Unknown" }] };
  for (const name of ["node1", "node3"]) api.put(nodes, { metadata: { name, labels }, status });
  if (has === "no speaker") api.remove(pods, { name: "speaker-node2", namespace });
  if (has === "no network") {
    const conditions = [{ type: "NetworkUnavailable", status: "True" }];
    api.put(nodes, { metadata: { name: "node2" }, status: { conditions } });
  }
  if (has === "no advertisement") {
    const spec = { nodeSelectors: [{ matchLabels: labels }] };
    api.put(bgpAdvertisements, { metadata: { name: "all", namespace }, spec });
  }
  await cluster.start("node3");
  cluster.kubeProxies.set("node3", { kind: "refused" });
  await clock.advance(40_000);
  const lines = cluster.logged.filter(({ event }) => event === "bgpBackupRoutes");
  expect(lines.map(({ fields }) => fields?.["reason"])).toEqual(reasons);
});

test("a NotReady node without kube-proxy sends backup routes if another can forward", async () => {
  const labels = { rack: "a" };
  const status = { conditions: [{ type: "Ready", status: "Unknown" }] };
  const reportedLater = async (): Promise<unknown[]> => {
    await cluster.clock.advance(20_000);
    const statuses = cluster.api.peekAll(speakerStatuses).map(speakerStatusOf);
    return statuses.flatMap(({ backupRoutes }) => backupRoutes ?? []);
  };
  cluster.api.put(nodes, { metadata: { name: "node1", labels }, status });
  expect(await reportedLater()).toEqual([]);

  await edit({ nodeSelectors: [{ matchLabels: labels }] });
  cluster.kubeProxies.set("node1", { kind: "refused" });
  expect(await reportedLater()).toEqual([]);
  expect(cluster.threads.get("node1")?.told).toContainEqual(
    expect.objectContaining({ kind: "kubeProxy", isLost: true }),
  );

  await edit({});
  expect(await reportedLater()).toEqual(["NotReady"]);

  cluster.kubeProxies.clear();
  await cluster.clock.advance(20_000);
  const lines = cluster.logged.filter(({ event }) => event === "bgpBackupRoutes");
  expect(lines.map(({ fields }) => fields?.["reason"])).toEqual(["NotReady", "Fit"]);
});

test("a NotReady node that never had kube-proxy keeps its routes", async () => {
  const status = { conditions: [{ type: "Ready", status: "Unknown" }] };
  cluster.kubeProxies.set("node3", { kind: "refused" });
  cluster.api.put(nodes, { metadata: { name: "node3" }, status });
  await cluster.start("node3");
  await cluster.clock.advance(30_000);
  expect(cluster.logged.filter(({ event }) => event === "bgpBackupRoutes")).toEqual([]);
});

test("BGP doesn't wait for the list of speakers, and the election waits for a minute", async () => {
  const error = new KubeError({ code: 403, reason: "Forbidden", message: "forbidden" });
  cluster.api.failNext({ verb: "list", plural: "pods", error, times: Infinity });
  await cluster.start("node3");
  expect(sessionStates(cluster)).toContainEqual(
    expect.objectContaining({ node: "node3", bgpStatus: "Established", prefixesSent: 1 }),
  );
  await cluster.clock.advance(55_000);
  expect(cluster.threads.get("node3")?.tables).toHaveLength(0);
  await cluster.clock.advance(3_000);
  expect(cluster.threads.get("node3")?.tables).toHaveLength(1);
});

test("the metrics show no announcement if the advertisement's only peer is mistyped", async () => {
  const metrics = (): unknown => cluster.metrics.get("node1")?.registry.metrics();
  expect(await metrics()).toContain('protocol="bgp"');
  for (const { metadata } of (await cluster.api.list(bgpAdvertisements)).items) {
    cluster.api.put(bgpAdvertisements, { metadata, spec: { peers: ["ruoter"] } });
  }
  await cluster.clock.advance(1_000);
  expect(await metrics()).not.toContain('protocol="bgp"');
});

test("routes follow the labels of a pool at once", async () => {
  const { api, clock, router } = cluster;
  const spec = { ipAddressPoolSelectors: [{ matchLabels: { bgp: "on" } }] };
  api.put(bgpAdvertisements, { metadata: { name: "all", namespace }, spec });
  await clock.advance(1_000);
  const routeCountsWith = async (labels: Record<string, string>): Promise<number[]> => {
    const pool = { namespace, name: "my-ippool" };
    api.put(ipAddressPools, { ...api.peek(ipAddressPools, pool), metadata: { ...pool, labels } });
    await clock.advance(1_000);
    return router.connections.map(({ routes }) => routes.size);
  };
  expect(await routeCountsWith({ bgp: "on" })).toEqual([1, 1]);
  expect(await routeCountsWith({})).toEqual([0, 0]);
});

test("a speaker withdraws its routes while its Node is deleted", async () => {
  const { api, clock, router } = cluster;
  const sessions = [...router.connections];
  const routeCounts = async (): Promise<number[]> => {
    await clock.advance(3_000);
    return sessions.map(({ routes }) => routes.size);
  };
  api.remove(nodes, { name: "node1" });
  expect(await routeCounts()).toEqual([0, 1]);
  expect(api.peekAll(serviceBgpStatuses)).toMatchObject([{ status: { node: "node2" } }]);

  addService(api, "svc2", "172.20.255.201");
  expect(await routeCounts()).toEqual([0, 2]);

  api.put(nodes, { metadata: { name: "node1" } });
  expect(await routeCounts()).toEqual([2, 2]);
});

test("a speaker that starts before its Node exists connects only when it does", async () => {
  const { api, clock, router } = cluster;
  api.remove(nodes, { name: "node3" });
  await cluster.start("node3");
  expect(router.connections).toHaveLength(2);

  api.put(nodes, { metadata: { name: "node3" } });
  await clock.advance(3_000);
  expect(router.connections.map(({ routes }) => routes.size)).toEqual([1, 1, 1]);
});
