/** What the speakers do while kube-proxy says that it can't write its rules. */
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { services, speakerStatuses } from "../../../lib/kube/objects.ts";
import { speakerStatusOf } from "../../../lib/status/speaker-status.ts";
import { STOP_MS } from "../../both-threads/stop-times.ts";
import { startBgpCluster, stopCluster } from "./bgp-cluster-fake.ts";
import type { Cluster } from "./cluster-fake.ts";

let cluster: Cluster;

beforeEach(async () => {
  cluster = await startBgpCluster();
  cluster.api.put(services, {
    metadata: { namespace: "default", name: "kubernetes" },
    spec: { clusterIP: "10.96.0.1", ports: [{ port: 443 }] },
  });
  await cluster.clock.advance(5_000);
  cluster.kubeProxies.set("node1", { kind: "failing", families: ["IPv4"] });
});

afterEach(() => stopCluster(cluster));

/** What the speaker of node1 reports about kube-proxy and its routes, after 30 more seconds. */
async function reportedLater(): Promise<unknown[]> {
  await cluster.clock.advance(30_000);
  const object = cluster.api.peekAll(speakerStatuses).find((it) => it.metadata.name === "node1");
  const { kubeProxyFails, backupRoutes } = speakerStatusOf(object ?? expect.unreachable());
  return [kubeProxyFails, backupRoutes];
}

/** Tells the speaker of node1 that kube-proxy works on node2. */
function hearNode2(): void {
  const info = { isSynced: true, hasQuorum: true, isStopping: false, interfaces: [], macs: [] };
  cluster.threads
    .get("node1")
    ?.tell({ kind: "memberInfo", node: "node2", info: { ...info, kubeProxy: "works" } });
}

test("the node says so, and keeps its routes while no other is known to work", async () => {
  expect(await reportedLater()).toEqual([true, undefined]);
  const told = cluster.threads.get("node1")?.told;
  expect(told).toContainEqual({ kind: "kubeProxy", isLost: false, state: "fails" });
});

test("the node sends backup routes beside one that works, until its repair", async () => {
  hearNode2();
  expect(await reportedLater()).toEqual([true, "KubeProxyFails"]);
  cluster.kubeProxies.clear();
  // The fake API server keeps the fields that an apply leaves out, so look at the request.
  const patch = vi.spyOn(cluster.api, "patch");
  await cluster.clock.advance(30_000);
  const last = patch.mock.calls.findLast(([type]) => type === speakerStatuses)?.[2];
  expect(last).toMatchObject({ status: { kubeProxyFails: undefined, backupRoutes: undefined } });
});

test.each([
  ["backup routes, if it soon hears of a node that works", true],
  ["usual routes, if it doesn't", false],
])("the node's next speaker replaces the kept routes only with %s", async (_, hears) => {
  const { clock, router, speakers } = cluster;
  const attributes = (): unknown => router.connections[1]?.attributes.get("172.20.255.200/32");
  const usual = attributes();
  await Promise.all([speakers.get("node1")?.stop(), clock.advance(STOP_MS)]);
  const sent = new Set<unknown>();
  for (let ms = 50; ms <= 1_500; ms += 50) clock.after(ms, () => sent.add(attributes()));
  if (hears) clock.after(200, hearNode2);
  await cluster.start("node1");
  sent.delete(undefined);
  expect([...sent].map((each) => each !== usual)).toEqual([hears]);
});
