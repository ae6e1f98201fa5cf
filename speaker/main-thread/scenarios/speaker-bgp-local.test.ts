/** The routes of Services with the policy Local: terminating pods, and aggregates. */
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import {
  bgpAdvertisements,
  bgpPeers,
  endpointSlices,
  nodes,
  type Service,
  services,
} from "../../../lib/kube/objects.ts";
import { EXCLUDE_LABEL } from "../../../lib/placement/exclusion-label.ts";
import { PEER_SPEC, startBgpCluster, stopCluster } from "./bgp-cluster-fake.ts";
import { addService, type Cluster, namespace, setPool } from "./cluster-fake.ts";

const [WEB, API] = ["10.0.0.1", "10.0.0.2"];
const AGGREGATE = "10.0.0.0/24";
const LOCAL = {
  externalTrafficPolicy: "Local",
  selector: { app: "web" },
  ports: [{ port: 80 }],
} satisfies Service["spec"];
const TERMINATING = { ready: false, serving: true, terminating: true };

let cluster: Cluster;

beforeEach(async () => {
  cluster = await startBgpCluster();
  cluster.api.remove(services, { namespace: "default", name: "svc1" });
  // Speakers wait for kube-proxy only if it has a rule for this Service.
  cluster.api.put(services, {
    metadata: { name: "kubernetes", namespace: "default" },
    spec: { type: "ClusterIP", clusterIP: "10.96.0.1", ports: [{ port: 443 }] },
  });
  setPool(cluster.api, [AGGREGATE]);
  addService(cluster.api, "web", WEB, LOCAL);
  await cluster.clock.advance(5_000);
});

afterEach(() => stopCluster(cluster));

/** Gives the Service ready and terminating pods on the nodes with these numbers. */
async function setPods(name: string, ready: number[], terminating: number[] = []): Promise<void> {
  const labels = { "kubernetes.io/service-name": name };
  cluster.api.put(endpointSlices, {
    metadata: { name: `${name}-1`, namespace: "default", labels },
    addressType: "IPv4",
    ports: [{ port: 80 }],
    endpoints: [...ready, ...terminating].map((number, index) => ({
      addresses: ["10.1.1.1"],
      nodeName: `node${number}`,
      conditions: index < ready.length ? {} : TERMINATING,
    })),
  });
  await cluster.clock.advance(200);
}

/**
 * The numbers of the nodes to which an eBGP router sends the prefix's traffic. A longer AS path,
 * which makes the attributes longer, loses.
 */
function nextHops(prefix: string): number[] {
  const lengths = cluster.router.connections.map(({ routes, attributes }) =>
    routes.has(prefix) ? (attributes.get(prefix) ?? "").split(",").length : Infinity,
  );
  const best = Math.min(...lengths, Number.MAX_VALUE);
  return lengths.flatMap((length, index) => (length === best ? index + 1 : []));
}

function putPeer(name: string, fields: object): void {
  cluster.api.put(bgpPeers, { metadata: { name, namespace }, spec: { ...PEER_SPEC, ...fields } });
}

function putAdvertisement(name: string, spec: object): void {
  cluster.api.put(bgpAdvertisements, { metadata: { name, namespace }, spec });
}

describe.each([
  ["a host route", {}, `${WEB}/32`],
  ["an aggregate", { aggregationLength: 24 }, AGGREGATE],
])("%s to a terminating pod", (_, spec, prefix) => {
  beforeEach(() => putAdvertisement("all", spec));

  test("is left at once for a node with a ready one", async () => {
    await setPods("web", [1, 2]);
    expect(nextHops(prefix)).toEqual([1, 2]);
    await setPods("web", [2], [1]);
    expect([nextHops(prefix), cluster.router.routes()]).toEqual([[2], [prefix]]);
    await setPods("web", [], [1, 2]);
    expect(nextHops(prefix)).toEqual([1, 2]);
  });

  test("stays until a node with a ready one sends a route", async () => {
    await setPods("web", [1]);
    // No speaker runs on node3.
    await setPods("web", [3], [1]);
    await cluster.clock.advance(60_000);
    expect(nextHops(prefix)).toEqual([1]);
    cluster.unforwarded.add(`node2 ${WEB}`);
    await setPods("web", [2, 3], [1]);
    await cluster.clock.advance(2_000);
    expect(nextHops(prefix)).toEqual([1]);
    cluster.unforwarded.clear();
    await cluster.clock.advance(200);
    expect(nextHops(prefix)).toEqual([2]);
  });
});

describe("an aggregate", () => {
  const WITH_HOSTS = [AGGREGATE, `${WEB}/32`, `${API}/32`];
  const OTHER_PODS = { ...LOCAL, selector: { app: "api" } };
  const EDGE = { nodeSelectors: [{ matchLabels: { edge: "" } }] };
  const OTHERS = {
    nodeSelectors: [{ matchExpressions: [{ key: "edge", operator: "DoesNotExist" }] }],
  };

  beforeEach(async () => {
    putAdvertisement("all", { aggregationLength: 24 });
    addService(cluster.api, "api", API, LOCAL);
    await setPods("web", [1, 2]);
    await setPods("api", [1, 2]);
  });

  function changeService(name: string, spec: Service["spec"], ownNamespace = "default"): void {
    const service =
      cluster.api.peek(services, { namespace: "default", name }) ?? expect.unreachable();
    cluster.api.remove(services, service.metadata);
    cluster.api.put(services, {
      ...service,
      metadata: { name, namespace: ownNamespace },
      spec: { type: "LoadBalancer", ...spec },
    });
  }

  function labelOthers(labels: Record<string, string>): void {
    for (const name of ["node2", "node3"]) cluster.api.put(nodes, { metadata: { name, labels } });
  }

  test.each<[string, () => void, string[]]>([
    ["different selectors", () => changeService("api", OTHER_PODS), WITH_HOSTS],
    ["two namespaces", () => changeService("api", LOCAL, "other"), [AGGREGATE, `${WEB}/32`]],
    [
      "the policy Cluster",
      () => changeService("api", { ...LOCAL, externalTrafficPolicy: "Cluster" }),
      [AGGREGATE, `${WEB}/32`],
    ],
    [
      "no selectors",
      () => ["web", "api"].forEach((name) => changeService(name, { ...LOCAL, selector: {} })),
      WITH_HOSTS,
    ],
    [
      "weights",
      () => putAdvertisement("all", { aggregationLength: 24, weightByPods: true }),
      WITH_HOSTS,
    ],
  ])("needs host routes for Services with %s", async (_, change, expected) => {
    expect(cluster.router.routes()).toEqual([AGGREGATE]);
    change();
    await cluster.clock.advance(500);
    expect(cluster.router.routes()).toEqual(expected);
  });

  test.each<[string, () => void]>([
    ["are excluded", () => labelOthers({ [EXCLUDE_LABEL]: "" })],
    ["aren't selected", () => putAdvertisement("all", { aggregationLength: 24, ...OTHERS })],
    ["have no peer", () => putPeer("router", OTHERS)],
    [
      "have a peer only for the other IP family",
      () => {
        putPeer("router", OTHERS);
        putPeer("edge", { ...EDGE, peerAddress: "fd00::1" });
      },
    ],
    [
      "have a peer that the advertisement doesn't name",
      () => {
        putPeer("router", OTHERS);
        putPeer("edge", { ...EDGE, peerAddress: "172.20.0.2" });
        putAdvertisement("all", { aggregationLength: 24, peers: ["router"] });
      },
    ],
  ])("needs no host routes if the other nodes %s", async (_, configure) => {
    changeService("api", OTHER_PODS);
    labelOthers({ edge: "" });
    await cluster.clock.advance(500);
    expect(cluster.router.routes()).toEqual(WITH_HOSTS);
    configure();
    await cluster.clock.advance(500);
    expect(cluster.router.routes()).toEqual([AGGREGATE]);
  });

  test("needs host routes if another node has an advertisement of its own", async () => {
    changeService("api", OTHER_PODS);
    labelOthers({ edge: "" });
    putAdvertisement("all", { aggregationLength: 24, ...OTHERS });
    putAdvertisement("edge", { aggregationLength: 24, localPref: 50, ...EDGE });
    await cluster.clock.advance(500);
    expect([nextHops(`${WEB}/32`), nextHops(`${API}/32`)]).toEqual([
      [1, 2],
      [1, 2],
    ]);
  });

  test("of different pods stays a normal route while only one of them terminates", async () => {
    changeService("api", OTHER_PODS);
    await setPods("web", [2], [1]);
    expect(WITH_HOSTS.map(nextHops)).toEqual([[1, 2], [2], [1, 2]]);
  });

  test("leaves a pod with its first EndpointSlice, and follows one with its last", async () => {
    await setPods("web", [2], [1]);
    expect(nextHops(AGGREGATE)).toEqual([2]);
    await setPods("api", [], [2]);
    await setPods("web", [], [2]);
    cluster.unforwarded.add(`node1 ${API}`);
    await setPods("web", [1], [2]);
    expect(nextHops(AGGREGATE)).toEqual([2]);
    await setPods("api", [1], [2]);
    expect(nextHops(AGGREGATE)).toEqual([2]);
    cluster.unforwarded.clear();
    await cluster.clock.advance(200);
    expect([nextHops(AGGREGATE), cluster.router.routes()]).toEqual([[1], [AGGREGATE]]);
  });

  test.each([
    ["a new Service", "new", ["10.0.0.3"]],
    ["a Service's new IP", "api", ["10.0.0.3"]],
    ["a Service's second IP", "api", [API, "fd00::3"]],
  ])("keeps its next hops while a node waits for the rules of %s", async (_, name, ips) => {
    setPool(cluster.api, [AGGREGATE, "fd00::/120"]);
    cluster.unforwarded.add(`node1 ${ips.at(-1)}`);
    await setPods(name, [1, 2]);
    cluster.api.put(services, {
      metadata: { name, namespace: "default" },
      spec: { type: "LoadBalancer", ...LOCAL },
      status: { loadBalancer: { ingress: ips.map((ip) => ({ ip })) } },
    });
    await cluster.clock.advance(500);
    expect(nextHops(AGGREGATE)).toEqual([1, 2]);
  });
});
