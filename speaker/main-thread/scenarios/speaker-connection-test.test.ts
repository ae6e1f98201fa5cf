import fc from "fast-check";
import { expect, test } from "vitest";
import { endpointSlices, services } from "../../../lib/kube/objects.ts";
import { linkOf } from "../../election/context-fake.ts";
import { leaderWith, type PortState } from "../connection-test/testers-fake.ts";
import { addService, Cluster, setPool } from "./cluster-fake.ts";

const NODES = ["node1", "node2", "node3"];

/** Whole speakers that test one Service, on a network where its leader answers. */
class TestedCluster extends Cluster {
  /** When each SYN was sent. */
  readonly syns: number[] = [];
  port: PortState = "open";

  async startWithPods(count: number): Promise<void> {
    this.openTestSocket = () =>
      leaderWith(() => {
        this.syns.push(this.clock.now());
        return this.port;
      });
    setPool(this.api, ["10.0.0.80/32"]);
    await this.start(...NODES);
    for (const [own, thread] of this.threads) {
      thread.tell({ kind: "interfaces", interfaces: [linkOf("b", "10.0.0.2")] });
      for (const node of NODES.filter((each) => each !== own)) {
        thread.tell({ kind: "member", node, state: "alive", before: undefined });
      }
    }
    addService(this.api, "web", "10.0.0.80", { ports: [{ protocol: "TCP", port: 22 }] });
    this.setPods(count, true);
  }

  setPods(length: number, ready: boolean): void {
    const slice = this.api.peekAll(endpointSlices)[0] ?? expect.unreachable();
    const conditions = { ready, serving: ready };
    const targetRef = { kind: "Pod" };
    const endpoints = Array.from({ length }, () => ({ addresses: [], conditions, targetRef }));
    this.api.put(endpointSlices, { ...slice, endpoints });
  }
}

test.each([
  { connectionTest: true, pods: 1, syns: 1 },
  { connectionTest: true, pods: 3, syns: 12 },
  { connectionTest: false, pods: 3, syns: 0 },
])("with --connection-test=$connectionTest, $pods pods get $syns SYNs", async (row) => {
  const cluster = new TestedCluster();
  cluster.connectionTest = row.connectionTest;
  await cluster.startWithPods(row.pods);
  await cluster.clock.advance(10_000);
  expect(cluster.syns).toHaveLength(row.syns);
});

test("a Service that is created again doesn't inherit a cooldown", async () => {
  const cluster = new TestedCluster();
  await cluster.startWithPods(1);
  await cluster.clock.advance(3_000);
  const service = cluster.api.peekAll(services)[0] ?? expect.unreachable();
  await cluster.api.delete(services, { namespace: "default", name: "web" });
  await cluster.clock.advance(3_000);
  cluster.api.put(services, service);
  await cluster.clock.advance(3_000);
  expect(cluster.syns).toHaveLength(2);
});

test("however readiness changes, one pod that answers gets at most two SYNs in 30 s", async () => {
  const phase = fc.record({
    port: fc.constantFrom<PortState>("open", "closed"),
    changes: fc.integer({ min: 1, max: 12 }),
    everyMs: fc.oneof(fc.nat(60), fc.nat(1_500), fc.nat(10_000)),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(phase, { minLength: 8 }), async (phases) => {
      const cluster = new TestedCluster();
      await cluster.startWithPods(1);
      let isReady = true;
      for (const { port, changes, everyMs } of phases) {
        cluster.port = port;
        for (let change = 0; change < changes; change++) {
          await cluster.clock.advance(everyMs);
          isReady = !isReady;
          cluster.setPods(1, isReady);
        }
      }
      const { syns } = cluster;
      const before = syns.length;
      cluster.setPods(1, true);
      await cluster.clock.advance(35_000);
      expect(syns.length).toBeGreaterThan(before);
      expect(syns.filter((at, index) => at - (syns[index - 2] ?? -Infinity) <= 30_000)).toEqual([]);
    }),
    { numRuns: 15 },
  );
});

test("a pod that becomes ready just before its test doesn't lose its cooldown", async () => {
  const cluster = new TestedCluster();
  cluster.port = "closed";
  await cluster.startWithPods(1);
  await cluster.clock.advance(3_000);
  const retryAt = (cluster.syns[0] ?? expect.unreachable()) + 6_400;
  // The second change waits for the next batch of the address table.
  cluster.clock.after(retryAt - cluster.clock.now() - 20, () => cluster.setPods(1, false));
  cluster.clock.after(retryAt - cluster.clock.now() - 10, () => cluster.setPods(1, true));
  await cluster.clock.advance(25_000);
  expect(cluster.syns).toHaveLength(2);
});
