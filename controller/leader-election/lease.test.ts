import { describe, expect, test } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { leases } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { LeaderElector } from "./lease.ts";

const name = { namespace: "metallb-system", name: "herald" };

function elector(options: {
  client: FakeKubeClient;
  clock: FakeClock;
  identity: string;
  told: string[];
}): LeaderElector {
  const { client, clock, identity, told } = options;
  return new LeaderElector({
    client,
    clock,
    identity,
    predecessorPrefix: `${identity.split("_")[0]}_`,
    random: seededRandom(3),
    log: silentLogger,
    ...name,
    onStartedLeading: () => told.push(`${identity} started`),
    onStoppedLeading: (reason) => told.push(`${identity} ${reason}`),
  });
}

describe("LeaderElector", () => {
  test("writes the Lease as client-go does, and hands over at once on a stop", async () => {
    const client = new FakeKubeClient();
    const clock = new FakeClock();
    const told: string[] = [];
    const first = elector({ client, clock, identity: "a", told });
    const second = elector({ client, clock, identity: "b", told });
    first.start();
    await clock.advance(500);
    second.start();
    await clock.advance(30_000);
    expect(told).toEqual(["a started"]);
    const held = client.peek(leases, name);
    expect(held?.spec).toMatchObject({
      holderIdentity: "a",
      leaseDurationSeconds: 40,
      leaseTransitions: 0,
      acquireTime: "2026-01-01T00:00:00.000000Z",
    });
    expect(Date.parse(held?.spec?.renewTime ?? "")).toBeGreaterThan(clock.wallMs() - 10_000);
    const stopping = first.stop();
    await clock.advance(0);
    await stopping;
    expect(told).toEqual(["a started", "a released", "b started"]);
    expect(client.peek(leases, name)?.spec).toMatchObject({
      holderIdentity: "b",
      leaseTransitions: 1,
    });
    const last = second.stop();
    await clock.advance(0);
    await last;
    expect(clock.timers).toBe(0);
  });

  test("repeats a write that is always refused no more often than it renews", async () => {
    const client = new FakeKubeClient();
    const clock = new FakeClock();
    const error = new KubeError({ code: 403, reason: "Forbidden", message: "broken house rule" });
    client.failNext({ verb: "create", error, times: Infinity });
    elector({ client, clock, identity: "a", told: [] }).start();
    const creations = (): number => client.calls.filter(({ verb }) => verb === "create").length;
    await clock.advance(60_000);
    const before = creations();
    await clock.advance(300_000);
    expect(creations() - before).toBeGreaterThan(20);
    expect(creations() - before).toBeLessThanOrEqual(30);
  });

  test("an outage costs leadership after 30 s, not before; stop takes at most 3 s", async () => {
    const client = new FakeKubeClient();
    const clock = new FakeClock();
    const told: string[] = [];
    const only = elector({ client, clock, identity: "a", told });
    only.start();
    await clock.advance(4_100);
    client.outage(true);
    await clock.advance(25_800);
    expect(told).toEqual(["a started"]);
    await clock.advance(200);
    expect(told).toEqual(["a started", "a lost"]);
    client.outage(false);
    await clock.advance(3_000);
    expect(told).toEqual(["a started", "a lost", "a started"]);
    client.outage(true);
    let stopped = false;
    const stopping = only.stop().then(() => (stopped = true));
    await clock.advance(3_000);
    await stopping;
    expect(stopped).toBe(true);
  });

  test("a leader creates a deleted Lease again, and the standby doesn't take it", async () => {
    const client = new FakeKubeClient();
    const clock = new FakeClock();
    const told: string[] = [];
    elector({ client, clock, identity: "a", told }).start();
    await clock.advance(1_000);
    elector({ client, clock, identity: "b", told }).start();
    await clock.advance(1_000);
    client.remove(leases, name);
    await clock.advance(0);
    expect(client.peek(leases, name)?.spec?.holderIdentity).toBe("a");
    expect(told).toEqual(["a started"]);
  });

  test.each([
    ["its pod's former process", "a_1", 10_000],
    ["another pod", "ab_1", 40_000],
  ])("waits for the Lease of %s, %s, for %i ms", async (_, holderIdentity, waitMs) => {
    const client = new FakeKubeClient();
    const clock = new FakeClock();
    const told: string[] = [];
    client.put(leases, { metadata: name, spec: { holderIdentity, leaseDurationSeconds: 40 } });
    elector({ client, clock, identity: "a_2", told }).start();
    await clock.advance(waitMs - 1);
    expect(told).toEqual([]);
    await clock.advance(1);
    expect(told).toEqual(["a_2 started"]);
  });

  test("doesn't take the Lease from a live process with the same pod name", async () => {
    const client = new FakeKubeClient();
    const clock = new FakeClock();
    const told: string[] = [];
    elector({ client, clock, identity: "a_1", told }).start();
    await clock.advance(1_000);
    elector({ client, clock, identity: "a_2", told }).start();
    await clock.advance(100_000);
    expect(told).toEqual(["a_1 started"]);
  });
});
