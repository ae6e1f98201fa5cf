/** When a starting speaker lists the ServiceL2Statuses, and what it makes of a late list. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { ADDRESS_ASSIGNED, gainedSentence } from "../../../lib/config/service-conditions.ts";
import { events, pods, serviceL2Statuses, services } from "../../../lib/kube/objects.ts";
import { objectName, serviceStatus } from "../status/writers/status-objects.ts";
import { stopCluster } from "./bgp-cluster-fake.ts";
import { addService, Cluster, namespace, setPool } from "./cluster-fake.ts";

const VIP = "172.20.255.200";
const NODES = ["node1", "node2", "node3"];

let cluster: Cluster;

beforeEach(() => {
  cluster = new Cluster();
  cluster.settlesAtStart = false;
  addService(cluster.api, "svc1", VIP);
});

afterEach(() => stopCluster(cluster));

function hasListed(): boolean {
  return cluster.api.calls.some(({ plural }) => plural === serviceL2Statuses.plural);
}

test("the statuses follow the first election, and a former leader's repeats no event", async () => {
  const { labels, status } = serviceStatus("gone", "default/svc1", {});
  const name = objectName("l2", "gone", "default/svc1");
  cluster.api.put(serviceL2Statuses, { metadata: { namespace, name, labels }, status });
  await cluster.start(...NODES);
  for (const thread of cluster.threads.values()) {
    thread.tell({ kind: "electing", isElecting: true });
    thread.tell({ kind: "settled" });
  }
  await cluster.clock.advance(2_000);
  const leader = cluster.theLeader(VIP);
  expect(hasListed()).toBe(false);

  for (const thread of cluster.threads.values()) {
    thread.tell({ kind: "electing", isElecting: false });
  }
  await cluster.clock.advance(20_000);
  expect(cluster.statusNodes()).toEqual([leader]);
  expect(cluster.api.peekAll(events)).toMatchObject([{ reason: "nodeAssigned", count: 1 }]);
});

test("the statuses come first beside MetalLB", async () => {
  const labels = { app: "metallb", component: "speaker" };
  cluster.api.put(pods, {
    metadata: { name: "metallb", namespace, labels },
    spec: { nodeName: "node2", containers: [{ name: "speaker", args: ["--port=7472"] }] },
  });
  await cluster.start("node1");
  expect(hasListed()).toBe(true);
});

test("the statuses come first if a Service has gained an address", async () => {
  setPool(cluster.api, ["172.20.255.0/24", "fd00::/120"]);
  const message = `${VIP} and fd00::1 from pool "my-ippool". ${gainedSentence("fd00::1")}`;
  const condition = { type: ADDRESS_ASSIGNED, reason: "Assigned", message, lastTransitionTime: "" };
  cluster.api.put(services, {
    metadata: { namespace: "default", name: "svc1" },
    spec: { type: "LoadBalancer" },
    status: {
      loadBalancer: { ingress: [{ ip: VIP }, { ip: "fd00::1" }] },
      conditions: [{ ...condition, status: "True" }],
    },
  });
  await cluster.start("node1");
  expect(hasListed()).toBe(true);
});
