import { afterEach, describe, expect, test } from "vitest";
import { bgpPeers, nodes, services } from "../../../lib/kube/objects.ts";
import { BATCH_MS } from "../table/table-reconciler.ts";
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
