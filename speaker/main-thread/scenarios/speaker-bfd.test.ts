import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { bfdProfiles, bgpPeers, pods } from "../../../lib/kube/objects.ts";
import {
  PEER_SPEC as spec,
  sessionStates,
  startBgpCluster,
  stopCluster,
} from "./bgp-cluster-fake.ts";
import { Cluster, type FakePacketThread, namespace } from "./cluster-fake.ts";

let cluster = new Cluster();
const states = (): unknown[] => sessionStates(cluster);

beforeEach(async () => {
  cluster = await startBgpCluster();
});

afterEach(() => stopCluster(cluster));

describe("a speaker with a BGP peer and a BFD profile", () => {
  const session = { address: "172.20.0.1", vrf: undefined };
  const thread = (): FakePacketThread => {
    const found = cluster.threads.get("node1");
    if (found === undefined) throw new Error("node1 has no packet thread");
    return found;
  };
  async function edit(fields: object, waitMs = 3_000): Promise<void> {
    const edited = { ...spec, bfdProfile: "fast", ...fields };
    cluster.api.put(bgpPeers, { metadata: { name: "router", namespace }, spec: edited });
    await cluster.clock.advance(waitMs);
  }

  beforeEach(async () => {
    cluster.api.put(bfdProfiles, {
      metadata: { name: "fast", namespace },
      spec: { receiveInterval: 50, transmitInterval: 50 },
    });
    await edit({});
  });

  test("watches the router, and reports what BFD says", async () => {
    expect(thread().watched).toMatchObject([
      { ...session, hops: "one", profile: { name: "fast", receiveIntervalMs: 50 } },
    ]);
    expect(states()).toMatchObject([
      { bfdStatus: "Down", bgpStatus: "Established", lastError: "" },
      { bfdStatus: "Down" },
    ]);
    await cluster.clock.advance(12_000);
    expect(states()).toMatchObject([
      {
        lastError: expect.stringMatching(/^The router doesn't answer BFD.*firewall.*ebgpMultiHop/),
      },
      {},
    ]);
    thread().tell({ kind: "bfd", session: { ...session, state: "Up" }, isFailure: false });
    await cluster.clock.advance(3_000);
    expect(states()).toMatchObject([
      { node: "node1", bfdStatus: "Up", lastError: "" },
      { bfdStatus: "Down" },
    ]);
    // When BFD goes down again, the router gets a new grace period before an error is reported.
    thread().tell({ kind: "bfd", session: { ...session, state: "Down" }, isFailure: false });
    await cluster.clock.advance(3_000);
    expect(states()[0]).toMatchObject({ node: "node1", bfdStatus: "Down", lastError: "" });
  });

  test("ends the BGP session at once when the path fails, and connects again", async () => {
    thread().tell({ kind: "bfd", session: { ...session, state: "Down" }, isFailure: true });
    expect(cluster.router.connections).toHaveLength(1);
    expect(
      cluster.logged.findLast(({ event }) => event === "bgpSessionDown")?.fields,
    ).toMatchObject({
      reason: "BFD reports that the path to the router is down.",
    });
    await cluster.clock.advance(1_000);
    expect(cluster.router.connections).toHaveLength(2);
    expect(states()[0]).toMatchObject({ bgpStatus: "Established", bfdStatus: "Down" });
  });

  test("keeps the new session if the router restarts BFD after an edit", async () => {
    const failure = {
      kind: "bfd",
      session: { ...session, state: "Down" },
      isFailure: true,
    } as const;
    await edit({ holdTime: "9s" }, 500);
    thread().tell(failure);
    expect(cluster.router.connections).toHaveLength(2);
    await cluster.clock.advance(2_000);
    thread().tell(failure);
    expect(cluster.router.connections).toHaveLength(1);
  });

  test.each([
    [{ peerAddress: "172.20.0.2" }, { address: "172.20.0.2" }],
    [{ sourceAddress: "172.20.0.99" }, { sourceAddress: "172.20.0.99" }],
    // The session has this source address already, so BFD must not start again.
    [{ sourceAddress: "172.20.0.11" }, { sourceAddress: undefined }],
    [{ vrf: "red" }, { vrf: "red" }],
    [{ ebgpMultiHop: true }, { hops: "several" }],
    [{ myASN: spec.peerASN }, { hops: "byNetwork" }],
    [{ localASN: spec.peerASN }, { hops: "byNetwork" }],
    [{ peerASN: undefined, dynamicASN: "internal" }, { hops: "byNetwork" }],
  ])("BFD reaches the router of a BGPPeer with %j", async (fields, router) => {
    await edit(fields, 100);
    expect(thread().watched).toMatchObject([router]);
  });

  test("doesn't show BFD as up because it was before the profile was removed", async () => {
    const up = { kind: "bfd", session: { ...session, state: "Up" }, isFailure: false } as const;
    thread().tell(up);
    await edit({ bfdProfile: undefined });
    await edit({});
    expect(states()).toMatchObject([{ bfdStatus: "Down" }, { bfdStatus: "Down" }]);
  });

  test("keeps the BGP session when the router ends BFD on purpose", () => {
    thread().tell({ kind: "bfd", session: { ...session, state: "Down" }, isFailure: false });
    expect(cluster.router.connections).toHaveLength(2);
  });

  test("says what BFD can't do", async () => {
    cluster.api.put(bfdProfiles, {
      metadata: { name: "fast", namespace },
      spec: { echoMode: true },
    });
    thread().tell({ kind: "bfd", session: { ...session, state: "Up" }, isFailure: false });
    await cluster.clock.advance(3_000);
    expect(states()[0]).toMatchObject({
      bfdStatus: "Up",
      lastError:
        "BFD works, but without echo packets. Remove echoMode from BFDProfile fast, " +
        "and choose the speed with receiveInterval and transmitInterval.",
    });
    expect(states()[1]).toMatchObject({ bfdStatus: "Down", lastError: "" });
  });

  test("watches the router on an interface as soon as it has answered", async () => {
    cluster.router.refusal = "no router on eth1";
    cluster.api.put(bgpPeers, {
      metadata: { name: "cable", namespace },
      spec: { myASN: 64_512, peerASN: 64_513, interface: "eth1", bfdProfile: "fast" },
    });
    await cluster.clock.advance(3_000);
    expect(thread().watched).toMatchObject([session]);
    cluster.router.refusal = undefined;
    await cluster.clock.advance(3_000);
    expect(thread().watched).toMatchObject([{ address: "fe80::1%eth1", hops: "one" }, session]);
    thread().tell({
      kind: "bfd",
      session: { address: "fe80::1%eth1", vrf: undefined, state: "Down" },
      isFailure: true,
    });
    expect(cluster.router.connections.map(({ target }) => target.device)).toEqual([
      undefined,
      undefined,
      "eth1",
    ]);
  });

  test("ends BFD after BGP in a restart, so that routers keep the routes", async () => {
    cluster.api.put(pods, {
      metadata: { name: "speaker-node1", namespace, deletionTimestamp: "2026-01-01T00:00:00Z" },
    });
    const stopped = cluster.speakers.get("node1")?.stop();
    await cluster.clock.advance(50);
    expect([cluster.router.connections.length, thread().watched.length, thread().stopped]).toEqual([
      1,
      1,
      false,
    ]);
    await cluster.clock.advance(2_000);
    await stopped;
    expect([thread().watched, thread().stopped]).toEqual([[], true]);
  });
});
