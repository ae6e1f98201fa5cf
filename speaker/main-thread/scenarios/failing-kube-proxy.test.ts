/** What the speakers do while kube-proxy says that its rules are out of date. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { services, speakerStatuses } from "../../../lib/kube/objects.ts";
import { speakerStatusOf } from "../../../lib/status/speaker-status.ts";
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
  cluster.kubeProxies.set("node1", { kind: "running", failing: ["IPv4"] });
});

afterEach(() => stopCluster(cluster));

/** What the speaker of node1 reports about kube-proxy and its routes, after 30 more seconds. */
async function reportedLater(): Promise<unknown[]> {
  await cluster.clock.advance(30_000);
  const object = cluster.api.peekAll(speakerStatuses).find((it) => it.metadata.name === "node1");
  const { kubeProxyFails, backupRoutes } = speakerStatusOf(object ?? expect.unreachable());
  return [kubeProxyFails, backupRoutes];
}

test("the node says so, and keeps its routes and its VIPs", async () => {
  const told = cluster.threads.get("node1")?.told ?? expect.unreachable();
  const info = { isSynced: true, hasQuorum: true, isStopping: false, interfaces: [], macs: [] };
  cluster.threads.get("node1")?.tell({ kind: "memberInfo", node: "node2", info });
  await reportedLater();
  expect(await reportedLater()).toEqual([true, undefined]);
  expect(told.filter(({ kind }) => kind === "kubeProxy")).toEqual([]);
});
