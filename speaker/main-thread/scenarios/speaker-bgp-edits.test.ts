import { afterEach, beforeEach, expect, test } from "vitest";
import { bgpPeers, nodes } from "../../../lib/kube/objects.ts";
import { PEER_SPEC, sessionStates, startBgpCluster, stopCluster } from "./bgp-cluster-fake.ts";
import { type Cluster, namespace } from "./cluster-fake.ts";

let cluster: Cluster;

beforeEach(async () => {
  cluster = await startBgpCluster();
});

afterEach(() => stopCluster(cluster));

async function edit(fields: object): Promise<void> {
  const spec = { ...PEER_SPEC, ...fields };
  cluster.api.put(bgpPeers, { metadata: { name: "router", namespace }, spec });
  await cluster.clock.advance(12_000);
}

test.each([
  [{ myASN: 65_000 }, { open: { asn: 65_000 } }],
  [{ localASN: 65_001 }, { open: { asn: 65_001 } }],
  [{ holdTime: "9s" }, { open: { holdTimeSeconds: 9 } }],
  [{ routerID: "0.0.0.9" }, { open: { identifier: 9 } }],
  [{ enableGracefulRestart: true }, { open: { gracefulRestart: { seconds: 120 } } }],
  [{ dualStackAddressFamily: true }, { open: { families: ["IPv4", "IPv6"] } }],
  [{ peerAddress: "172.20.0.2" }, { target: { address: "172.20.0.2" } }],
  [{ peerAddress: undefined, interface: "eth1" }, { target: { device: "eth1" } }],
  [{ peerPort: 1790 }, { target: { port: 1790 } }],
  [{ sourceAddress: "172.20.0.99" }, { target: { sourceAddress: "172.20.0.99" } }],
  [{ vrf: "red" }, { target: { device: "red" } }],
  [{ password: "s3cret" }, { target: { password: "s3cret" } }],
])("the router sees the edit %j of a running session", async (fields, connection) => {
  await edit(fields);
  expect(cluster.router.connections).toMatchObject([connection, connection]);
});

test("a clash of router IDs advises routerID, and not another source address", async () => {
  const addresses = [{ type: "InternalIP", address: "10.0.0.1" }];
  cluster.api.put(nodes, { metadata: { name: "node1" }, status: { addresses } });
  await edit({ myASN: PEER_SPEC.peerASN, routerID: "0.0.0.1" });
  const advice = { lastError: expect.stringMatching(/same router ID .* Set routerID [^.]+\.$/) };
  expect(sessionStates(cluster)).toMatchObject([advice, advice]);
});

test("a NotReady node steps back only when a Ready one has a peer", async () => {
  const labels = { rack: "a" };
  const status = { conditions: [{ type: "Ready", status: "Unknown" }] };
  const verdicts = (): unknown[] =>
    cluster.logged.filter(({ event }) => event === "bgpBackupRoutes");
  cluster.api.put(nodes, { metadata: { name: "node1", labels }, status });
  await edit({ nodeSelectors: [{ matchLabels: labels }] });
  await cluster.clock.advance(10_000);
  expect(verdicts()).toEqual([]);
  await edit({});
  expect(verdicts()).toMatchObject([{ fields: { reason: "NotReady" } }]);
});
