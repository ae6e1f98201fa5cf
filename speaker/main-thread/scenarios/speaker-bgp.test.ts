import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { KubeError } from "../../../lib/kube/client.ts";
import {
  bgpAdvertisements,
  bgpPeers,
  configurationStates,
  events as allEvents,
  nodes,
  serviceBgpStatuses,
  services,
} from "../../../lib/kube/objects.ts";
import { parseIpAddress } from "../../../lib/net/ip-address.ts";
import { READY_WITHIN_MS } from "../peering/bgp-announcer.ts";
import {
  PEER_SPEC as spec,
  sessionStates,
  startBgpCluster,
  stopCluster,
} from "./bgp-cluster-fake.ts";
import { addService, Cluster, namespace } from "./cluster-fake.ts";

let cluster = new Cluster();
const states = (): unknown[] => sessionStates(cluster);

beforeEach(async () => {
  cluster = await startBgpCluster();
});

afterEach(() => stopCluster(cluster));

describe("a speaker with a BGP peer", () => {
  test("announces Services from every node, and reports it", async () => {
    expect(cluster.router.connections.map(({ routes }) => [...routes])).toEqual([
      ["172.20.255.200/32"],
      ["172.20.255.200/32"],
    ]);
    expect(states()).toMatchObject(
      ["node1", "node2"].map((node) => ({
        node,
        peer: "172.20.0.1",
        bgpStatus: "Established",
        bfdStatus: "N/A",
        bgpPeer: "router",
        sourceAddress: "172.20.0.11",
        addressFamilies: [{ family: "IPv4", nextHop: "172.20.0.11" }],
        holdTimeSeconds: 90,
        prefixesSent: 1,
        vrf: "",
        lastError: "",
      })),
    );
    expect(cluster.api.peekAll(serviceBgpStatuses).map(({ status }) => status)).toContainEqual({
      node: "node1",
      serviceName: "svc1",
      serviceNamespace: "default",
      peers: ["router"],
    });
    const text = await cluster.metrics.get("node1")?.registry.metrics();
    expect(text).toContain('metallb_bgp_session_up{peer="172.20.0.1:179",vrf=""} 1');
    expect(text).toContain(
      'metallb_speaker_announced{service="default/svc1",protocol="bgp",' +
        'node="node1",ip="172.20.255.200"} 1',
    );
  });

  test("records one event for each node that starts to announce a Service", async () => {
    addService(cluster.api, "svc2", "172.20.255.201", { externalTrafficPolicy: "Local" });
    await cluster.clock.advance(3_000);
    const recorded = cluster.api
      .peekAll(allEvents)
      .map(({ involvedObject, count, message }) => `${count} ${involvedObject.name}: ${message}`);
    expect(recorded.sort()).toEqual([
      '1 svc1: announcing from node "node1" with protocol "bgp"',
      '1 svc1: announcing from node "node2" with protocol "bgp"',
      '1 svc2: announcing from node "node2" with protocol "bgp"',
    ]);
  });

  test.each([
    [[["second"]], ["second"]],
    [
      [["second"], ["router"]],
      ["router", "second"],
    ],
    [[["unknown"]], undefined],
  ])("with advertisements for %j, a ServiceBGPStatus lists %j", async (lists, expected) => {
    const { api, clock } = cluster;
    const second = { ...spec, peerAddress: "172.20.0.2" };
    api.put(bgpPeers, { metadata: { name: "second", namespace }, spec: second });
    api.remove(bgpAdvertisements, { name: "all", namespace });
    for (const peers of lists) {
      api.put(bgpAdvertisements, { metadata: { name: peers.join(), namespace }, spec: { peers } });
    }
    await clock.advance(3_000);
    const [first] = api.peekAll(serviceBgpStatuses);
    expect(first?.status).toEqual(expected && expect.objectContaining({ peers: expected }));
  });

  test("uses the IPv4 InternalIP as router ID and next hop, or else an ID of its own", async () => {
    const addresses = [
      { type: "ExternalIP", address: "0.0.0.7" },
      { type: "InternalIP", address: "fd00::8" },
      { type: "InternalIP", address: "0.0.0.9" },
    ];
    cluster.api.put(nodes, { metadata: { name: "node3" }, status: { addresses } });
    await cluster.start("node3");
    const [first, second, third] = cluster.router.connections;
    expect(first?.open?.identifier).not.toBe(second?.open?.identifier);
    expect(third?.open?.identifier).toBe(9);
    expect(third?.target.nodeAddresses?.()).toEqual(["fd00::8", "0.0.0.9"]);
  });

  test("reports a next hop only for the families that it sends", async () => {
    cluster.api.put(bgpPeers, {
      metadata: { name: "router", namespace },
      spec: { ...spec, dualStackAddressFamily: true },
    });
    await cluster.clock.advance(15_000);
    const addressFamilies = (): unknown => Reflect.get(Object(states()[0]), "addressFamilies");
    expect(addressFamilies()).toEqual([
      { family: "IPv4", nextHop: "172.20.0.11" },
      { family: "IPv6" },
    ]);
    cluster.router.refusal = "connection refused";
    for (const { events } of cluster.router.connections.splice(0)) events.onEnd("connection reset");
    await cluster.clock.advance(3_000);
    expect(addressFamilies()).toEqual([{ family: "IPv4" }, { family: "IPv6" }]);
  });

  test("names the source address of a failing session if it isn't the InternalIP", async () => {
    for (const [name, address] of Object.entries({ node1: "172.20.0.11", node2: "172.20.0.12" })) {
      const addresses = [{ type: "InternalIP", address }];
      cluster.api.put(nodes, { metadata: { name }, status: { addresses } });
    }
    cluster.router.refusal = "connection refused";
    for (const { events } of cluster.router.connections.splice(0)) events.onEnd("connection reset");
    await cluster.clock.advance(3_000);
    expect(states()).toMatchObject([
      { lastError: "Can't connect: connection refused." },
      { lastError: expect.stringContaining("This node connects from 172.20.0.11, which isn't") },
    ]);
  });

  test("reports that another program has the session, until it has ended", async () => {
    for (const { events } of cluster.router.connections.splice(0)) events.onEnd("connection reset");
    cluster.router.refusal = "taken";
    cluster.router.refusalReason = "OtherSpeaker";
    await cluster.clock.advance(3_000);
    expect(states()[0]).toMatchObject({ reason: "OtherSpeaker" });
    cluster.router.refusal = undefined;
    await cluster.clock.advance(3_000);
    expect(states()[0]).not.toHaveProperty("reason");
  });

  test("withdraws a deleted Service, and a Local one without endpoints on the node", async () => {
    addService(cluster.api, "svc2", "172.20.255.201", { externalTrafficPolicy: "Local" });
    await cluster.clock.advance(3_000);
    expect(cluster.router.connections.map(({ routes }) => routes.has("172.20.255.201/32"))).toEqual(
      [false, true],
    );
    cluster.api.remove(services, { namespace: "default", name: "svc1" });
    await cluster.clock.advance(3_000);
    expect(cluster.router.routes()).toEqual(["172.20.255.201/32"]);
    expect(cluster.api.peekAll(serviceBgpStatuses)).toHaveLength(1);
  });

  test("keeps its sessions when the configuration becomes invalid, and says why", async () => {
    const before = [...cluster.router.connections];
    cluster.api.put(bgpPeers, {
      metadata: { name: "router", namespace },
      spec: { ...spec, peerAddress: "nonsense" },
    });
    await cluster.clock.advance(3_000);
    expect(cluster.router.connections).toEqual(before);
    expect(cluster.api.peekAll(configurationStates)[0]?.status).toMatchObject({
      result: "Invalid",
      errorSummary: expect.stringContaining('invalid BGPPeer address "nonsense"'),
    });
  });

  test("changes one session and leaves the others alone", async () => {
    const [first] = cluster.router.connections;
    cluster.api.put(bgpPeers, {
      metadata: { name: "second", namespace },
      spec: { ...spec, peerAddress: "172.20.0.2" },
    });
    await cluster.clock.advance(3_000);
    cluster.api.put(bgpPeers, {
      metadata: { name: "second", namespace },
      spec: { ...spec, peerAddress: "172.20.0.3" },
    });
    await cluster.clock.advance(12_000);
    expect(cluster.router.connections).toHaveLength(4);
    expect(cluster.router.connections).toContain(first);
  });

  test("keeps the session when the BGPPeer is renamed", async () => {
    const before = [...cluster.router.connections];
    cluster.api.put(bgpPeers, { metadata: { name: "renamed", namespace }, spec });
    await cluster.clock.advance(3_000);
    cluster.api.remove(bgpPeers, { namespace, name: "router" });
    await cluster.clock.advance(3_000);
    expect([cluster.router.connections, cluster.router.routes()]).toEqual([
      before,
      ["172.20.255.200/32"],
    ]);
    expect(states()).toMatchObject(
      ["node1", "node2"].map((node) => ({ node, bgpStatus: "Established", lastError: "" })),
    );
  });

  test("survives an error while it looks for new addresses of the node", async () => {
    cluster.router.localEnd = () => {
      throw new Error("no addresses");
    };
    await cluster.clock.advance(31_000);
    expect(cluster.logged.map(({ event }) => event)).toContain("bgpSessionFailed");
    await cluster.clock.advance(9_000);
    expect(cluster.router.connections).toHaveLength(2);
  });

  test("ends only the session that has an unexpected error, and says why", async () => {
    const [first, second] = cluster.router.connections;
    // Pass something other than bytes, so that the session throws as it would with a bug.
    first?.events.onReceived(undefined as unknown as Uint8Array);
    cluster.router.refusal = "connection refused";
    await cluster.clock.advance(2_000);
    expect(cluster.router.connections).toEqual([second]);
    expect(cluster.logged.map(({ event }) => event)).toContain("bgpSessionFailed");
    expect(cluster.logged.find(({ event }) => event === "bgpSessionDown")?.fields).toMatchObject({
      reason: expect.stringMatching(/^Herald ended the session because of an unexpected error: /),
    });
    cluster.router.refusal = undefined;
    await cluster.clock.advance(10_000);
    expect(cluster.router.connections).toHaveLength(2);
  });

  test("is ready only with established sessions, so that rolling updates keep routes", async () => {
    const { clock, speakers, router } = cluster;
    const missing = (): (string | undefined)[] =>
      [...speakers.values()].map((speaker) => speaker.readiness());
    expect(missing()).toEqual([undefined, undefined]);
    for (const { events } of router.connections.splice(0)) events.onEnd("connection reset");
    expect(missing()[0]).toMatch(/BGP session/);
    // A router that stays down must not block a rolling update.
    await clock.advance(READY_WITHIN_MS);
    for (const { events } of router.connections.splice(0)) events.onEnd("connection reset");
    expect(missing()).toEqual([undefined, undefined]);
  });

  test("is ready if one of its peers has a session", async () => {
    const second = { ...spec, peerAddress: "172.20.0.2", passwordSecret: { name: "missing" } };
    cluster.api.put(bgpPeers, { metadata: { name: "other", namespace }, spec: second });
    await cluster.clock.advance(1_000);
    expect(cluster.speakers.get("node1")?.readiness()).toBeUndefined();
  });

  test("doesn't connect before it knows its routes, or the router would drop them", async () => {
    const error = new KubeError({ code: 500, reason: "InternalError", message: "etcd is slow" });
    cluster.api.failNext({ verb: "list", plural: "bgpadvertisements", error, times: Infinity });
    await cluster.start("node3");
    expect(cluster.router.connections).toHaveLength(2);
    expect(cluster.speakers.get("node3")?.readiness()).toMatch(/BGP session/);
  });

  test("deletes the sessions of a node that is down, and it reports them if it's up", async () => {
    const { clock, threads, speakers } = cluster;
    // Add nodes that went down earlier. They must not be chosen to delete the BGPSessionStates.
    for (let index = 0; index < 100; index++) {
      const member = { kind: "member", node: `former${index}` } as const;
      threads.get("node1")?.tell({ ...member, state: "alive", before: undefined });
      threads.get("node1")?.tell({ ...member, state: "down", before: "alive" });
    }
    const nodesOf = (): unknown[] => states().map((state) => (state as { node: string }).node);
    threads
      .get("node1")
      ?.tell({ kind: "nodeDown", node: "node2", silentForMs: 1_000, isObserved: true });
    await clock.advance(500);
    expect(nodesOf()).toEqual(["node1"]);
    await clock.advance(3_000);
    expect(nodesOf()).toEqual(["node1", "node2"]);
    void speakers.get("node2")?.stop();
    await clock.advance(3_000);
    threads
      .get("node1")
      ?.tell({ kind: "nodeDown", node: "node2", silentForMs: 1_000, isObserved: true });
    await clock.advance(3_000);
    expect(nodesOf()).toEqual(["node1"]);
  });

  test("keeps the sessions when the Node loses its address for a moment", async () => {
    const setAddresses = async (...addresses: string[]): Promise<void> => {
      cluster.api.put(nodes, {
        metadata: { name: "node1", labels: { moment: String(addresses.length) } },
        status: { addresses: addresses.map((address) => ({ type: "InternalIP", address })) },
      });
      await cluster.clock.advance(20_000);
    };
    const before = [...cluster.router.connections];
    for (const addresses of [["172.20.0.11"], [], ["172.20.0.11"]]) {
      await setAddresses(...addresses);
    }
    expect(cluster.router.connections).toEqual(before);
  });

  test("notices a new address of the node also without a hold timer", async () => {
    cluster.router.holdTimeSeconds = 0;
    cluster.api.put(bgpPeers, {
      metadata: { name: "second", namespace },
      spec: { ...spec, peerAddress: "172.20.0.2" },
    });
    await cluster.clock.advance(3_000);
    const connections = cluster.router.connections.filter(
      ({ target }) => target.address === "172.20.0.2",
    );
    for (const { routes } of connections) routes.clear();
    cluster.router.localEnd = () => ({
      family: "IPv4",
      addresses: { IPv4: parseIpAddress("172.20.0.99") },
    });
    addService(cluster.api, "svc2", "172.20.255.201");
    await cluster.clock.advance(3_000);
    expect(connections.map(({ routes }) => routes.size)).toEqual([2, 2]);
  });

  test("announces a route when the node forwards its traffic, or after three seconds", async () => {
    const routes = (address: string): boolean[] =>
      cluster.router.connections.map((connection) => connection.routes.has(`${address}/32`));
    cluster.api.put(services, {
      metadata: { name: "kubernetes", namespace: "default" },
      spec: { type: "ClusterIP", clusterIP: "10.96.0.1", ports: [{ port: 443 }] },
    });
    for (const address of ["172.20.255.201", "172.20.255.202", "172.20.255.203"]) {
      cluster.unforwarded.add(`node1 ${address}`);
    }
    addService(cluster.api, "svc2", "172.20.255.201", { ports: [{ port: 80 }] });
    addService(cluster.api, "svc3", "172.20.255.202", { ports: [{ port: 80 }] });
    addService(cluster.api, "brief", "172.20.255.203", { ports: [{ port: 80 }] });
    await cluster.clock.advance(1_000);
    cluster.api.remove(services, { namespace: "default", name: "brief" });
    expect([routes("172.20.255.201"), routes("172.20.255.202")]).toEqual([
      [false, true],
      [false, true],
    ]);
    cluster.unforwarded.delete("node1 172.20.255.201");
    await cluster.clock.advance(100);
    expect([routes("172.20.255.201"), routes("172.20.255.202")]).toEqual([
      [true, true],
      [false, true],
    ]);
    await cluster.clock.advance(2_500);
    expect(routes("172.20.255.202")).toEqual([true, true]);
    expect(
      cluster.logged
        .filter(({ event }) => event === "notForwarded")
        .map(({ fields }) => fields?.["address"]),
    ).toEqual(["172.20.255.202"]);
  });

  test("ignores errors in the peers of other nodes", async () => {
    const { api, clock, metrics } = cluster;
    const stateOf = (node: string): unknown =>
      api.peek(configurationStates, { namespace, name: `speaker-${node}` })?.status;
    for (const name of ["node1", "node2"]) {
      api.put(nodes, { metadata: { name, labels: { rack: name } } });
    }
    const ofRack = (rack: string): object => ({ nodeSelectors: [{ matchLabels: { rack } }] });
    api.put(bgpPeers, {
      metadata: { name: "broken", namespace },
      spec: { ...spec, ...ofRack("node2"), peerAddress: "172.20.0.2", bfdProfile: "missing" },
    });
    api.put(bgpPeers, {
      metadata: { name: "far", namespace },
      spec: {
        ...ofRack("node1"),
        myASN: 64_512,
        dynamicASN: "internal",
        ebgpMultiHop: true,
        peerAddress: "172.20.0.3",
      },
    });
    await clock.advance(3_000);
    expect([stateOf("node1"), stateOf("node2")]).toMatchObject([
      { result: "Valid" },
      { result: "Invalid" },
    ]);
    const stale = await Promise.all(
      ["node1", "node2"].map(
        async (name) =>
          /config_stale_bool (\d)$/m.exec((await metrics.get(name)?.registry.metrics()) ?? "")?.[1],
      ),
    );
    expect(stale).toEqual(["0", "1"]);
    // The Service is meant for both peers of node1, whatever their sessions do.
    expect(api.peekAll(serviceBgpStatuses).map(({ status }) => status)).toContainEqual({
      node: "node1",
      serviceName: "svc1",
      serviceNamespace: "default",
      peers: ["far", "router"],
    });
  });

  test("follows every setting of the BGPPeer", async () => {
    const settings = {
      localASN: 65_000,
      peerPort: 1790,
      sourceAddress: "172.20.0.99",
      holdTime: "30s",
      keepaliveTime: "2s",
      connectTime: "20s",
      routerID: "1.1.1.1",
      vrf: "red",
      password: "s3cret",
      enableGracefulRestart: true,
      dualStackAddressFamily: true,
    };
    cluster.api.put(bgpPeers, {
      metadata: { name: "router", namespace },
      spec: { ...spec, ...settings, nodeSelectors: [{ matchLabels: { rack: "a" } }] },
    });
    cluster.api.put(nodes, { metadata: { name: "node1", labels: { rack: "a" } } });
    await cluster.clock.advance(3_000);
    expect(cluster.router.connections).toMatchObject([
      {
        target: {
          address: "172.20.0.1",
          port: 1790,
          sourceAddress: "172.20.0.99",
          device: "red",
          password: "s3cret",
        },
        open: {
          asn: 65_000,
          holdTimeSeconds: 30,
          identifier: 0x0101_0101,
          families: ["IPv4", "IPv6"],
          gracefulRestart: { seconds: 120 },
        },
      },
    ]);
    await cluster.clock.advance(20_000);
    const sent = Number(
      /^metallb_bgp_keepalives_sent\{.*\} (\d+)$/m.exec(
        (await cluster.metrics.get("node1")?.registry.metrics()) ?? "",
      )?.[1],
    );
    expect(sent).toBeGreaterThanOrEqual(10);
    cluster.router.connections.pop()?.events.onEnd("connection reset");
    cluster.router.refusal = "connection refused";
    await cluster.clock.advance(1_000);
    cluster.router.refusal = undefined;
    await cluster.clock.advance(14_000);
    expect(cluster.router.connections).toEqual([]);
    await cluster.clock.advance(6_000);
    expect(cluster.router.connections).toHaveLength(1);
  });

  test("logs when the session goes up or down, but not each attempt", async () => {
    const lines = (): unknown[] =>
      cluster.logged
        .splice(0)
        .filter(({ event }) => event.startsWith("bgpSession"))
        .map(({ event, fields }) => [event, fields?.["reason"]]);
    expect(lines()).toEqual([
      ["bgpSessionUp", undefined],
      ["bgpSessionUp", undefined],
    ]);
    const [first] = cluster.router.connections;
    first?.events.onEnd("connection reset");
    await cluster.clock.advance(10_000);
    expect(lines()).toEqual([
      ["bgpSessionDown", "The connection ended: connection reset."],
      ["bgpSessionUp", undefined],
    ]);
    cluster.api.put(bgpPeers, {
      metadata: { name: "router", namespace },
      spec: { ...spec, peerASN: 64_999 },
    });
    await cluster.clock.advance(60_000);
    const refused = [
      "bgpSessionDown",
      "This node ended the session: the router's ASN is 64513, but the BGPPeer expects 64999.",
    ];
    expect(lines()).toEqual([
      ["bgpSessionDown", undefined],
      ["bgpSessionDown", undefined],
      refused,
      refused,
    ]);
    cluster.api.remove(bgpPeers, { name: "router", namespace });
    await cluster.clock.advance(3_000);
    expect(lines()).toEqual([]);
  });
});
