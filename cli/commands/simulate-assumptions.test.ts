import { describe, expect, test } from "vitest";
import {
  bgpStatus,
  endpoints,
  l2Status,
  resource,
  service,
  session,
  speakerStatus,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import type { CustomResource, ServicePort } from "../../lib/kube/objects.ts";
import {
  FOR_ALL_POOLS,
  IPS,
  judge,
  manifest,
  own,
  PEER,
  pool,
  run,
  stored,
  WITH_BGP,
} from "../simulate-change-fake.ts";

const NODES = ["node1", "node2", "node3"];
const WEB = { services: [stored("web", "10.0.0.1")] };
const UNKNOWN = [2, "unknown web Assumption"];
const IN_SUBNET = NODES.map((node) =>
  speakerStatus(node, { interfaces: [{ name: "eth0", addresses: ["10.0.0.250/24"] }] }),
);

function sessionOf(bgpPeer: string, node: string, state: string): CustomResource {
  const { metadata, status } = session(node, state);
  return {
    metadata: { ...metadata, name: `${node}-${bgpPeer}` },
    status: { ...Object(status), bgpPeer },
  };
}

describe("a BGP session", () => {
  const SPARE = { ...PEER, peerAddress: "10.0.0.253" };
  const DEFAULTS = { peerPort: 179, disableMP: false, passwordSecret: {} };
  const routed: Partial<Snapshot> = {
    ...WEB,
    l2Advertisements: [],
    bgpAdvertisements: [resource("bgp", {})],
    bgpPeers: [
      resource("router", { ...PEER, ...DEFAULTS }),
      resource("spare", { ...SPARE, ...DEFAULTS }),
    ],
    bgpSessions: [
      sessionOf("router", "node1", "Established"),
      ...NODES.map((node) => sessionOf("spare", node, "Connect")),
    ],
  };
  const peer = (spec: object, name = "router"): object =>
    own("BGPPeer", name, { ...PEER, ...spec });
  const to = (name: string): object => own("BGPAdvertisement", "bgp", { peers: [name] });
  const labeled = (name: string): object => ({
    apiVersion: "v1",
    kind: "Node",
    metadata: { name, labels: { bgp: "yes" } },
  });
  const nodeSelectors = [{ matchLabels: { bgp: "yes" } }];

  test.each<[string, object[], unknown[]]>([
    ["an unchanged peer without the defaults", [peer({})], [0]],
    ["another hold time", [peer({ holdTime: "9s" })], [0]],
    ["a second router", [peer({ peerAddress: "10.0.0.252" }, "second")], [0]],
    ["another ASN", [peer({ peerASN: 64_531 })], UNKNOWN],
    ["any external ASN", [peer({ peerASN: null, dynamicASN: "external" })], [0]],
    ["any internal ASN", [peer({ peerASN: null, dynamicASN: "internal" })], UNKNOWN],
    ["another own ASN", [peer({ myASN: 64_521 })], UNKNOWN],
    ["another address", [peer({ peerAddress: "10.0.0.245" })], UNKNOWN],
    ["another port", [peer({ peerPort: 197 })], UNKNOWN],
    ["a password", [peer({ password: "s3cret" })], UNKNOWN],
    ["only a node with a session", [peer({ nodeSelectors }), labeled("node1")], [0]],
    ["only a node without one", [peer({ nodeSelectors }), labeled("node2")], UNKNOWN],
    ["only a new peer", [peer({ peerAddress: "10.0.0.252" }, "new"), to("new")], UNKNOWN],
    [
      "only a peer that is down",
      [peer(SPARE, "spare"), to("spare")],
      [1, "error web NoLongerAnnounced"],
    ],
    [
      "only that peer, but changed",
      [peer({ ...SPARE, holdTime: "9s" }, "spare"), to("spare")],
      UNKNOWN,
    ],
  ])("%s", async (_, objects, expected) => {
    expect(await judge("apply -f file", objects, routed)).toEqual(expected);
  });

  test("a renamed peer keeps its sessions", async () => {
    const objects = [pool("pool", "10.0.0.0/24"), peer({}, "core"), to("core")];
    expect(await judge("apply -f file --prune", objects, routed)).toEqual([0]);
  });

  test("without session states, only the stored peers count as accepted", async () => {
    const cluster = { ...routed, bgpPeers: [resource("router", PEER)], bgpSessions: [] };
    expect(await judge("apply -f file", [peer({ holdTime: "9s" })], cluster)).toEqual([0]);
    expect(await judge("apply -f file", [peer({ peerASN: 1 })], cluster)).toEqual(UNKNOWN);
  });

  test("layer 2 mode is a substitute only in the IP's subnet", async () => {
    const both = { ...routed, l2Advertisements: [resource("all", {})], speakerStatuses: IN_SUBNET };
    const typo = [peer({ peerASN: 64_531 })];
    expect(await judge("apply -f file", typo, both)).toEqual([0]);
    const pools = [resource("pool", { addresses: ["10.9.0.0/24"] })];
    const outside = { ...both, pools, services: [stored("web", "10.9.0.1")] };
    expect(await judge("apply -f file", typo, outside)).toEqual(UNKNOWN);
  });

  describe("as the only way to an IP in the nodes' subnet", () => {
    const interfaces = [
      { name: "eth0", addresses: ["10.0.0.250/24"] },
      { name: "eth9", addresses: ["10.77.0.1/24"] },
    ];
    const speakerStatuses = NODES.map((node) => speakerStatus(node, { interfaces }));
    const both = { ...routed, l2Advertisements: [resource("all", {})], speakerStatuses };
    const END = "delete l2advertisement/all";

    test("is an assumption if layer 2 mode ends", async () => {
      expect(await judge(END, [], both)).toEqual([...UNKNOWN, "warning web LosesMode"]);
      expect((await run(END, [], both)).out).toContain("no client is in the nodes' subnet");
    });

    test("is an assumption if layer 2 mode leaves that subnet", async () => {
      const objects = [own("L2Advertisement", "all", { interfaces: ["eth9"] })];
      expect(await judge("apply -f file", objects, both)).toEqual(UNKNOWN);
    });

    test("is an assumption if no speaker reports its subnets", async () => {
      const unreported = { ...both, speakerStatuses: [] };
      expect(await judge(END, [], unreported)).toEqual([...UNKNOWN, "warning web LosesMode"]);
    });

    test("is none outside of that subnet", async () => {
      const pools = [resource("pool", { addresses: ["10.9.0.0/24"] })];
      const outside = { ...both, pools, services: [stored("web", "10.9.0.1")] };
      expect(await judge(END, [], outside)).toEqual([0, "warning web LosesMode"]);
    });

    test("is none for a Service that is new, or had only BGP", async () => {
      const objects = [manifest("web"), manifest("wiki")];
      expect(await judge("apply -f file", objects, { ...routed, speakerStatuses })).toEqual([
        0,
        "note wiki GetsAddress",
      ]);
    });
  });

  test("the message names the peer and the flag, which accepts no harm", async () => {
    const typo = [peer({ password: "s3cret" })];
    const { out } = await run("apply -f file", typo, routed);
    expect(out).toMatch(
      /UNKNOWN {2}Service default\/web.*BGPPeer "router".*--accept-assumptions.*Can't tell/s,
    );
    expect(out).not.toContain("s3cret");
    const words = "apply -f file --accept-assumptions";
    expect(await judge(words, typo, routed)).toEqual([0, "warning web Assumption"]);
    expect((await judge(words, [to("spare")], routed))[0]).toBe(1);
  });
});

describe("the pods of a Service", () => {
  const http = { name: "http", port: 80, targetPort: "http" };
  const cluster: Partial<Snapshot> = {
    services: [
      ...WEB.services.map((each) => ({ ...each, spec: { ...each.spec, ports: [http] } })),
      service("canary", undefined, { type: "ClusterIP", ports: [http] }),
    ],
    endpointSlices: ["web", "canary"].map((name) => ({
      ...endpoints(name, "node1"),
      ports: [{ name: "http", port: 8080 }],
    })),
  };

  test.each<[string, object, unknown[]]>([
    ["no change", {}, [0]],
    ["another selector", { selector: { app: "wbe" } }, UNKNOWN],
    ["the selector of a Service with ready pods", { selector: { app: "canary" } }, [0]],
    ["another target port", { ports: [{ ...http, targetPort: "htpp" }] }, UNKNOWN],
    ["the number of the named target port", { ports: [{ ...http, targetPort: 8080 }] }, [0]],
    ["another name of the port", { ports: [{ ...http, name: "web" }] }, [0]],
    ["a further port", { ports: [http, { name: "tls", port: 443, targetPort: "tls" }] }, [0]],
    ["only a new port", { ports: [{ port: 443 }] }, UNKNOWN],
  ])("%s", async (_, spec, expected) => {
    const objects = [manifest("web", {}, { ports: [http], ...spec })];
    expect(await judge("apply -f file", objects, cluster)).toEqual(expected);
  });

  test("a Service without ready pods has nothing to lose", async () => {
    const objects = [manifest("web", {}, { selector: { app: "new" } })];
    expect(await judge("apply -f file", objects, { ...WEB, endpointSlices: [] })).toEqual([0]);
  });
});

describe("a port that the connection test finds closed", () => {
  const port = (number: number, targetPort: number, protocol = "TCP"): ServicePort =>
    ({ name: `${protocol}${number}`, port: number, targetPort, protocol }) as ServicePort;
  const HTTP = [port(80, 8080)];
  const WITH_TLS = [...HTTP, port(443, 8443)];
  const REFUSED = { result: "Refused", ports: [80] };
  const TLS_CLOSED = { result: "Connected", ports: [80], closedPorts: [443] };
  const OTHER = [port(80, 8008)];

  function tested(
    spec: { ports: ServicePort[] },
    result: object,
    podNodes = ["node1"],
  ): Partial<Snapshot> {
    const leader = l2Status("web", "node1");
    const status = { ...Object(leader.status), test: { from: "node2", ...result } };
    return {
      services: WEB.services.map((each) => ({ ...each, spec: { ...each.spec, ...spec } })),
      endpointSlices: [{ ...endpoints("web", ...podNodes), ports: spec.ports }],
      l2Statuses: [{ ...leader, status }],
    };
  }

  test.each<[string, ServicePort[], object, ServicePort[], unknown[]]>([
    ["a new target port", HTTP, REFUSED, OTHER, [0]],
    ["a new port in its place", HTTP, REFUSED, [port(81, 81)], [0]],
    ["one of two ports", WITH_TLS, TLS_CLOSED, [...HTTP, port(443, 443)], [0]],
    ["the open one of two ports", WITH_TLS, TLS_CLOSED, [...OTHER, port(443, 8443)], UNKNOWN],
    [
      "UDP with its number",
      [...HTTP, port(80, 80, "UDP")],
      REFUSED,
      [...HTTP, port(80, 8, "UDP")],
      UNKNOWN,
    ],
    [
      "its target for an open port",
      WITH_TLS,
      TLS_CLOSED,
      [port(80, 8443), port(443, 8443)],
      UNKNOWN,
    ],
    ["a new port for the open one", WITH_TLS, TLS_CLOSED, [port(81, 81), port(443, 8443)], UNKNOWN],
    ["no change", WITH_TLS, TLS_CLOSED, WITH_TLS, [0]],
    ["a timeout", HTTP, { ...REFUSED, result: "Silence" }, OTHER, UNKNOWN],
    ["a partial failure", HTTP, { ...REFUSED, result: "Partial" }, OTHER, UNKNOWN],
    ["a test from another subnet", HTTP, { ...REFUSED, isFromOtherSubnet: true }, OTHER, UNKNOWN],
    ["a refusal at only one address", HTTP, { ...REFUSED, address: "fd00::1" }, OTHER, UNKNOWN],
  ])("%s", async (_, ports, result, next, expected) => {
    const cluster = tested({ ports }, result);
    const objects = [manifest("web", {}, { ports: next })];
    expect(await judge("apply -f file", objects, cluster)).toEqual(expected);
  });

  const ONE_SYN = { ...REFUSED, connections: { attempts: 1, connected: 0, refused: 1 } };
  const AFFINITY = { sessionAffinity: "ClientIP" };
  const LOCAL = { externalTrafficPolicy: "Local" };
  const ROUTED = { ...WITH_BGP, bgpStatuses: [bgpStatus("web", "node2", "router")] };

  test.each<[string, object, object, Partial<Snapshot>, unknown[]]>([
    ["all of which were tried", {}, REFUSED, {}, [0]],
    ["with session affinity", AFFINITY, REFUSED, {}, UNKNOWN],
    ["after only one attempt", {}, ONE_SYN, {}, UNKNOWN],
    ["of which only the leader's gets traffic", LOCAL, REFUSED, {}, [0]],
    ["of which one gets its traffic over BGP", LOCAL, REFUSED, ROUTED, UNKNOWN],
    [
      "that the nodes may not reach",
      { loadBalancerSourceRanges: ["9.0.0.0/8"] },
      REFUSED,
      {},
      UNKNOWN,
    ],
  ])("two pods, %s", async (_, spec, result, more, expected) => {
    const cluster = { ...tested({ ...spec, ports: HTTP }, result, NODES.slice(0, 2)), ...more };
    const objects = [manifest("web", {}, { ...spec, ports: OTHER })];
    expect(await judge("apply -f file", objects, cluster)).toEqual(expected);
  });
});

describe("a subnet that no node has", () => {
  const move = [pool("far", "10.9.0.0/24"), FOR_ALL_POOLS, manifest("web", { [IPS]: "10.9.0.7" })];

  test("is an assumption", async () => {
    const cluster = { ...WEB, speakerStatuses: IN_SUBNET };
    expect(await judge("apply -f file", move, cluster)).toEqual([
      ...UNKNOWN,
      "note web ChangesAddress",
    ]);
  });

  test.each([
    [["eth9"], UNKNOWN],
    [["eth0"], [0]],
    [["eth0", "eth9"], [0]],
  ])("with the interfaces %j, of which eth9 is in another subnet", async (names, expected) => {
    const interfaces = [
      { name: "eth0", addresses: ["10.0.0.250/24"] },
      { name: "eth9", addresses: ["10.77.0.1/24"] },
    ];
    const cluster = {
      ...WEB,
      l2Advertisements: [resource("lan", {})],
      speakerStatuses: NODES.map((node) => speakerStatus(node, { interfaces })),
    };
    const change = [own("L2Advertisement", "lan", { interfaces: names })];
    expect(await judge("apply -f file", change, cluster)).toEqual(expected);
  });

  test("holds if a Service is served in that range today", async () => {
    const db = stored("db", "10.9.0.1", { "metallb.io/ip-allocated-from-pool": "far" });
    const cluster = {
      services: [...WEB.services, db],
      pools: [
        resource("pool", { addresses: ["10.0.0.0/24"] }),
        resource("far", { addresses: ["10.9.0.0/24"] }),
      ],
      l2Advertisements: [resource("layer2", {})],
      speakerStatuses: IN_SUBNET,
    };
    expect(await judge("apply -f file", move, cluster)).toEqual([0, "note web ChangesAddress"]);
  });
});
