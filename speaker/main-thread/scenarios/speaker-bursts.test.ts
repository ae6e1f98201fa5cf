import { afterEach, describe, expect, test, vi } from "vitest";
import {
  bgpPeers,
  ipAddressPools,
  nodes,
  services,
  speakerStatuses,
} from "../../../lib/kube/objects.ts";
import { speakerStatusOf } from "../../../lib/status/speaker-status.ts";
import { BATCH_MS, TableReconciler } from "../table/table-reconciler.ts";
import { PACE_MS } from "../write-pacer.ts";
import { addService, Cluster, namespace } from "./cluster-fake.ts";

let cluster = new Cluster();
async function started(): Promise<Cluster> {
  cluster = new Cluster();
  addService(cluster.api, "svc1", "172.20.255.200");
  await cluster.start("node1", "node2", "node3");
  await cluster.clock.advance(5_000);
  return cluster;
}

afterEach(async () => {
  const stops = [...cluster.speakers.values()].map((speaker) => speaker.stop());
  await cluster.clock.advance(2_000);
  await Promise.all(stops);
});

/** The addresses in each change of the address table that the packet thread of node1 received. */
function deltas(): string[][] {
  return (cluster.threads.get("node1")?.tables ?? []).map(({ upsert }) =>
    upsert.map(({ address }) => address),
  );
}

describe("Speaker, when many Services change", () => {
  test("sends the first change at once, and batches those that follow", async () => {
    const { api, clock } = await started();
    const before = deltas().length;
    addService(api, "svc2", "172.20.255.201");
    await clock.advance(1);
    expect(deltas().slice(before)).toStrictEqual([["172.20.255.201"]]);
    addService(api, "svc3", "172.20.255.202");
    await clock.advance(BATCH_MS / 2);
    addService(api, "svc4", "172.20.255.203");
    expect(deltas().length, JSON.stringify(deltas())).toBe(before + 1);
    await clock.advance(BATCH_MS / 2);
    expect(deltas().slice(before + 1)).toStrictEqual([["172.20.255.202", "172.20.255.203"]]);
  });

  test("sends the address of a new Service without a delay", async () => {
    const { api, clock } = await started();
    const before = deltas().length;
    const metadata = { name: "svc2", namespace: "default" };
    api.put(services, { metadata, spec: { type: "LoadBalancer" } });
    await clock.advance(5);
    addService(api, "svc2", "172.20.255.201");
    await clock.advance(1);
    expect(deltas().slice(before)).toStrictEqual([["172.20.255.201"]]);
  });
});

test("reads the Services again for a change of a pool's spec, but not of its status", async () => {
  const { api, clock } = await started();
  const reads = vi.spyOn(TableReconciler.prototype, "servicesOutside");
  const metadata = { name: "second", namespace };
  const spec = { addresses: ["172.20.254.0/24"] };
  api.put(ipAddressPools, { metadata, spec });
  await clock.advance(1_000);
  expect(reads).toHaveBeenCalledTimes(3);
  api.put(ipAddressPools, { metadata, spec, status: { assignedIPv4: 1 } });
  await clock.advance(1_000);
  expect(reads).toHaveBeenCalledTimes(3);
  reads.mockRestore();
});

test("while VIPs wait for a leader, statuses and events are written only slowly", async () => {
  const { api, clock, threads } = await started();
  const tell = (isElecting: boolean): void => {
    for (const thread of threads.values()) thread.tell({ kind: "electing", isElecting });
  };
  const writes = (kind: string): number =>
    api.calls.filter(({ verb, plural }) => plural === kind && /create|patch/.test(verb)).length;
  api.calls.length = 0;
  tell(true);
  for (let last = 210; last < 250; last++) addService(api, `new${last}`, `172.20.255.${last}`);
  await clock.advance(PACE_MS + 2 * BATCH_MS);
  // Each speaker writes one event, and two statuses with two requests each.
  expect([writes("events"), writes("servicel2statuses")]).toEqual([3, 12]);
  tell(false);
  await clock.advance(1);
  expect([writes("events"), writes("servicel2statuses")]).toEqual([40, 80]);
});

test("a failover goes before the statuses of new VIPs, and into the history", async () => {
  const { api, clock, threads, speakers } = await started();
  const former = cluster.theLeader("172.20.255.200");
  const next = former === "node1" ? "node2" : "node1";
  const stopped = speakers.get(former)?.stop();
  speakers.delete(former);
  for (const thread of threads.values()) thread.tell({ kind: "electing", isElecting: true });
  for (let last = 210; last < 250; last++) addService(api, `new${last}`, `172.20.255.${last}`);
  await clock.advance(2 * BATCH_MS);
  // As after a time in which all nodes were down, the election knows no former leader.
  const leads = { address: "172.20.255.200", sinceUnixMs: 0, interfaces: [] };
  threads.get(next)?.tell({ kind: "leads", ...leads, reason: "FirstInRank" });
  await clock.advance(PACE_MS);
  expect(cluster.statusNodes().length).toBeLessThan(10);
  expect(cluster.statusNodes()).not.toContain(former);
  await clock.advance(2_000);
  await stopped;
  const status = api.peek(speakerStatuses, { namespace, name: next });
  expect(status && speakerStatusOf(status).moves).toMatchObject([
    { from: former, services: ["default/svc1"] },
  ]);
});

test("only a few speakers delete the session states of a node that is down", async () => {
  const { api, clock, threads } = await started();
  api.put(bgpPeers, {
    metadata: { name: "router", namespace },
    spec: { myASN: 64_512, peerASN: 64_513, peerAddress: "172.20.0.1" },
  });
  const dead = Array.from({ length: 100 }, (_, index) => `dead${index}`);
  await clock.advance(3_000);
  for (const thread of threads.values()) {
    for (const node of dead) {
      thread.tell({ kind: "member", node, state: "alive", before: undefined });
    }
    for (const node of dead) {
      thread.tell({ kind: "nodeDown", node, silentForMs: 1_000, isObserved: true });
    }
  }
  await clock.advance(3_000);
  const deletions = api.calls.filter(
    ({ verb, plural }) => verb === "delete" && plural === "bgpsessionstates",
  ).length;
  expect.assert(deletions > 0 && deletions < 60, `${deletions} of ${dead.length * threads.size}`);
});

test("deletes nothing for the BGPPeers of other nodes when a node goes down", async () => {
  const { api, clock, threads } = await started();
  for (const node of ["node1", "node2", "dead"]) {
    api.put(nodes, { metadata: { name: node, labels: { name: node } } });
    api.put(bgpPeers, {
      metadata: { name: `router-${node}`, namespace },
      spec: {
        myASN: 64_512,
        peerASN: 64_513,
        peerAddress: "172.20.0.1",
        nodeSelectors: [{ matchLabels: { name: node } }],
      },
    });
  }
  await clock.advance(3_000);
  threads
    .get("node1")
    ?.tell({ kind: "nodeDown", node: "dead", silentForMs: 1_000, isObserved: true });
  await clock.advance(3_000);
  expect(
    api.calls.filter(({ verb, plural }) => verb === "delete" && plural === "bgpsessionstates")
      .length,
  ).toBe(1);
});
