/** When a node withdraws its route to a terminating pod of a Service with the policy Local. */
import { afterEach, beforeEach, expect, test } from "vitest";
import {
  bgpAdvertisements,
  bgpPeers,
  type Endpoint,
  endpointSlices,
  nodes,
} from "../../../lib/kube/objects.ts";
import { EXCLUDE_LABEL } from "../../../lib/placement/exclusion-label.ts";
import { PEER_SPEC, startBgpCluster, stopCluster } from "./bgp-cluster-fake.ts";
import { addService, type Cluster, namespace } from "./cluster-fake.ts";

const VIP = "172.20.255.201";

let cluster: Cluster;

beforeEach(async () => {
  cluster = await startBgpCluster();
  addService(cluster.api, "web", VIP, { externalTrafficPolicy: "Local" });
});

afterEach(() => stopCluster(cluster));

function ready(nodeName: string): Endpoint {
  return { addresses: ["10.1.1.1"], nodeName, conditions: { ready: true, serving: true } };
}

function terminating(nodeName: string): Endpoint {
  return { ...ready(nodeName), conditions: { ready: false, serving: true, terminating: true } };
}

/** Advances the clock, and returns whether the router has the routes of node1 and of node2. */
async function routesAfter(ms: number): Promise<boolean[]> {
  await cluster.clock.advance(ms);
  return cluster.router.connections.slice(0, 2).map(({ routes }) => routes.has(`${VIP}/32`));
}

/** Replaces the Service's endpoints, and returns the routes 200 ms later. */
function setPods(...endpoints: Endpoint[]): Promise<boolean[]> {
  const labels = { "kubernetes.io/service-name": "web" };
  const metadata = { name: "web-1", namespace: "default", labels };
  cluster.api.put(endpointSlices, { metadata, addressType: "IPv4", endpoints });
  return routesAfter(200);
}

function labelNode3(labels: Record<string, string>): void {
  cluster.api.put(nodes, { metadata: { name: "node3", labels } });
}

function putPeer(name: string, fields: object): void {
  cluster.api.put(bgpPeers, { metadata: { name, namespace }, spec: { ...PEER_SPEC, ...fields } });
}

function putAdvertisement(name: string, spec: object): void {
  cluster.api.put(bgpAdvertisements, { metadata: { name, namespace }, spec });
}

test("the route stays until another node could take over", async () => {
  expect(await setPods(ready("node1"))).toEqual([true, false]);
  await cluster.clock.advance(5_000);
  expect(await setPods(terminating("node1"))).toEqual([true, false]);
  expect(await setPods(terminating("node1"), ready("node2"))).toEqual([true, true]);
  expect(await routesAfter(1_000)).toEqual([false, true]);
  // If the other node has had a ready pod for a second already, the route ends at once.
  expect(await setPods(ready("node1"), ready("node2"))).toEqual([true, true]);
  await cluster.clock.advance(1_000);
  expect(await setPods(terminating("node1"), ready("node2"))).toEqual([false, true]);
  // It doesn't return when the ready pod moves on.
  const pods = [terminating("node1"), terminating("node2"), ready("node3")];
  expect(await setPods(...pods)).toEqual([false, true]);
});

test("a newer ready pod doesn't prolong the takeover", async () => {
  labelNode3({});
  await setPods(ready("node1"), ready("node2"));
  await cluster.clock.advance(5_000);
  const pods = [terminating("node1"), ready("node3"), ready("node2")];
  expect(await setPods(...pods)).toEqual([false, true]);
});

const EDGE = { nodeSelectors: [{ matchLabels: { edge: "" } }] };
const OTHERS = {
  nodeSelectors: [{ matchExpressions: [{ key: "edge", operator: "DoesNotExist" }] }],
};

test.each<[string, () => unknown]>([
  ["is excluded", () => labelNode3({ [EXCLUDE_LABEL]: "" })],
  ["was deleted", () => cluster.api.remove(nodes, { name: "node3" })],
  ["has no peer", () => putPeer("router", OTHERS)],
  [
    "had no peer before the peer's selector became invalid",
    async () => {
      putPeer("router", OTHERS);
      await cluster.clock.advance(200);
      putPeer("router", { nodeSelectors: [{ matchExpressions: [{ key: "a", operator: "in" }] }] });
    },
  ],
  [
    "has a peer only for the other IP family",
    () => {
      putPeer("router", OTHERS);
      putPeer("edge", { ...EDGE, peerAddress: "fd00::1" });
    },
  ],
  [
    "advertises only another pool",
    () => {
      putAdvertisement("all", OTHERS);
      putAdvertisement("edge", { ...EDGE, ipAddressPools: ["other"] });
    },
  ],
  [
    "advertises only to a peer of other nodes",
    () => {
      putPeer("router", OTHERS);
      putPeer("edge", { ...EDGE, peerAddress: "172.20.0.2" });
      putAdvertisement("all", { peers: ["router"] });
    },
  ],
])("a ready pod doesn't end the route if its node %s", async (_, configure) => {
  labelNode3({ edge: "" });
  await configure();
  await setPods(ready("node1"), ready("node3"));
  await cluster.clock.advance(5_000);
  expect(await setPods(terminating("node1"), ready("node3"))).toEqual([true, false]);
  expect(await routesAfter(60_000)).toEqual([true, false]);
  expect(await setPods(terminating("node1"), ready("node2"), ready("node3"))).toEqual([true, true]);
  expect(await routesAfter(1_000)).toEqual([false, true]);
});

test("an older pod on an excluded node doesn't shorten the takeover", async () => {
  labelNode3({ [EXCLUDE_LABEL]: "" });
  await setPods(ready("node1"), ready("node3"));
  await cluster.clock.advance(5_000);
  await setPods(ready("node1"), ready("node2"), ready("node3"));
  expect(await setPods(terminating("node1"), ready("node2"), ready("node3"))).toEqual([true, true]);
  expect(await routesAfter(1_000)).toEqual([false, true]);
});

test("the route ends when the node with the ready pod is no longer excluded", async () => {
  labelNode3({ [EXCLUDE_LABEL]: "" });
  await setPods(terminating("node1"), ready("node3"));
  await cluster.clock.advance(5_000);
  labelNode3({});
  expect(await routesAfter(500)).toEqual([true, false]);
  expect(await routesAfter(1_000)).toEqual([false, false]);
});

test("the route ends also while the nodes use the last valid version of their peer", async () => {
  putPeer("router", { peerAddress: "mistyped" });
  await setPods(ready("node1"), ready("node2"));
  await cluster.clock.advance(5_000);
  expect(await setPods(terminating("node1"), ready("node2"))).toEqual([false, true]);
});
