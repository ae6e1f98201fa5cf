import { afterEach, describe, expect, test, vi } from "vitest";
import { KubeError } from "../../../../lib/kube/client.ts";
import { FakeKubeClient } from "../../../../lib/kube/fake/client-fake.ts";
import { Informer } from "../../../../lib/kube/informer.ts";
import { type CustomResource, serviceL2Statuses } from "../../../../lib/kube/objects.ts";
import { FakeClock } from "../../../../lib/runtime/clock-fake.ts";
import { sleep } from "../../../../lib/runtime/clock.ts";
import { silentLogger } from "../../../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../../../lib/runtime/random-fake.ts";
import { LeaderStatuses, type LedAddress } from "./leader-statuses.ts";
import { StatusObjects } from "./status-objects.ts";

const namespace = "metallb-system";
const SERVICE = "default/svc1";
const address = {
  sinceUnixMs: Date.UTC(2026, 0, 1),
  isConfirmed: true,
  reason: "FirstInRank",
  interfaces: [
    { name: "eth1", index: 3, mac: "02:00:00:00:00:02", usable: true },
    { name: "eth0", index: 2, mac: "02:00:00:00:00:01", usable: true },
  ],
} as const;

let api = new FakeKubeClient();
let clock = new FakeClock();
const stops: (() => Promise<unknown>)[] = [];

afterEach(async () => {
  await stop();
  api = new FakeKubeClient();
  clock = new FakeClock();
});

/** Stops the `count` speakers that started first, or all of them by default. */
const stop = (count = stops.length): Promise<unknown> =>
  Promise.all(stops.splice(0, count).map((each) => each()));

/** One node's speaker on the shared API server. */
class Speaker {
  /** The Services for which it has found that a second leader has gone. */
  readonly wonBack: string[] = [];
  readonly #statuses: LeaderStatuses;

  constructor(node: string, ...leads: readonly string[]) {
    const common = { client: api, clock, random: seededRandom(1), log: silentLogger, namespace };
    const owner = { apiVersion: "v1", kind: "Pod", name: `speaker-${node}`, uid: "u1" };
    const statuses = new StatusObjects(serviceL2Statuses, {
      ...common,
      node,
      owner: () => owner,
      onResult: () => {},
    });
    this.#statuses = new LeaderStatuses(node, statuses, clock, {
      onSoleLeader: (key) => void this.wonBack.push(key),
      onReplaced: () => {},
    });
    const informer: Informer<CustomResource> = new Informer({
      ...common,
      type: serviceL2Statuses,
      onChange: (change) => this.#statuses.changed(change),
    });
    informer.start();
    for (const service of leads) this.lead(service);
    void statuses.start();
    stops.push(() => Promise.all([informer.stop(), statuses.stop()]));
  }

  lead(service: string, isRestricted = false): void {
    this.#statuses.setLeading(service, { address, isRestricted });
  }

  leadOn(interfaces: LedAddress["interfaces"], isRestricted = false): void {
    this.#statuses.setLeading(SERVICE, { address: { ...address, interfaces }, isRestricted });
  }

  nodeOfMetalLb(service: string): string | undefined {
    return this.#statuses.nodeOfMetalLb(service);
  }

  memberReturned(): void {
    this.#statuses.memberReturned();
  }

  lose(service: string): void {
    this.#statuses.setLeading(service, undefined);
  }
}

const start = (node: string, ...leads: readonly string[]): Speaker => new Speaker(node, ...leads);
const statuses = (): unknown[] => api.peekAll(serviceL2Statuses).map(({ status }) => status);
const leader = (node: string): unknown[] => [expect.objectContaining({ node })];
const writes = (): number =>
  api.calls.filter(({ verb }) => verb !== "list" && verb !== "watch").length;

describe("LeaderStatuses", () => {
  test("changes an object that exists with one request", async () => {
    const speaker = start("node1", SERVICE);
    await clock.advance(5_000);
    const before = writes();
    speaker.lead(SERVICE, true);
    await clock.advance(5_000);
    expect(writes() - before).toBe(1);
  });

  test("deletes an object again after a 404 of a starting API server", async () => {
    const speaker = start("node1", SERVICE);
    await clock.advance(5_000);
    const error = new KubeError({ code: 404, reason: "NotFound", message: "no such resource" });
    api.failNext({ verb: "delete", error, times: 2 });
    speaker.lose(SERVICE);
    await clock.advance(10_000);
    expect(statuses()).toEqual([]);
  });

  test("creates an object again whose deletion its informer hasn't seen", async () => {
    const speaker = start("node1", SERVICE);
    await clock.advance(5_000);
    // Make the open watches miss the deletion. New requests work again after the second call.
    api.hang(true);
    api.hang(false);
    for (const { metadata } of api.peekAll(serviceL2Statuses)) {
      await api.delete(serviceL2Statuses, { namespace, name: metadata.name });
    }
    speaker.lead(SERVICE, true);
    await clock.advance(5_000);
    expect(statuses()).toEqual(leader("node1"));
  });

  test("writes labels, owner, and status, with interfaces only if they're restricted", async () => {
    const speaker = start("node1");
    speaker.lead(SERVICE, true);
    await clock.advance(5_000);
    const status = {
      node: "node1",
      serviceName: "svc1",
      serviceNamespace: "default",
      since: "2026-01-01T00:00:00Z",
      reason: "FirstInRank",
      mac: "02:00:00:00:00:01",
    };
    expect(api.peekAll(serviceL2Statuses)).toMatchObject([
      {
        metadata: {
          name: expect.stringMatching(/^l2-[0-9a-f]{16}$/),
          labels: {
            "metallb.io/node": "node1",
            "metallb.io/service-name": "svc1",
            "metallb.io/service-namespace": "default",
          },
          ownerReferences: [{ kind: "Pod", name: "speaker-node1", uid: "u1" }],
        },
        status: { ...status, interfaces: [{ name: "eth0" }, { name: "eth1" }] },
      },
    ]);
    speaker.lead(SERVICE);
    await clock.advance(5_000);
    expect(statuses()).toEqual([status]);
    const before = writes();
    speaker.lead(SERVICE);
    await clock.advance(5_000);
    expect(writes(), "nothing has changed").toBe(before);
  });

  test("a new leader deletes the object of the old one, which may have failed", async () => {
    start("node1", SERVICE);
    const other = start("node2");
    await clock.advance(5_000);
    await stop(1);
    other.lead(SERVICE);
    await clock.advance(500);
    expect(statuses()).toEqual(leader("node2"));
    other.lose(SERVICE);
    await clock.advance(5_000);
    expect(statuses()).toEqual([]);
  });

  test.each(["node1", "node2"])("replaces what MetalLB left about %s", async (node) => {
    const labels = {
      "metallb.io/node": node,
      "metallb.io/service-name": "svc1",
      "metallb.io/service-namespace": "default",
    };
    api.put(serviceL2Statuses, {
      metadata: { name: "l2-x7k2p", namespace, labels },
      status: { node, serviceName: "svc1", serviceNamespace: "default" },
    });
    start("node1", SERVICE);
    await clock.advance(65_000);
    expect(api.peekAll(serviceL2Statuses)).toMatchObject([
      {
        metadata: { name: expect.stringMatching(/^l2-[0-9a-f]{16}$/) },
        status: { node: "node1" },
      },
    ]);
  });

  test("knows MetalLB's leader, even if old CRDs prune Herald's own objects", async () => {
    const labels = { "metallb.io/service-name": "svc1", "metallb.io/service-namespace": "default" };
    const status = { node: "node3", serviceName: "svc1", serviceNamespace: "default" };
    const speaker = start("node1", SERVICE);
    await clock.advance(5_000);
    for (const object of api.peekAll(serviceL2Statuses)) {
      api.put(serviceL2Statuses, { ...object, status: { ...status, node: "node1" } });
    }
    await clock.advance(500);
    expect(speaker.nodeOfMetalLb(SERVICE)).toBeUndefined();
    api.put(serviceL2Statuses, { metadata: { name: "l2-x7k2p", namespace, labels }, status });
    await clock.advance(50);
    expect(speaker.nodeOfMetalLb(SERVICE)).toBe("node3");
  });

  test("deletes an earlier process's status of a Service that it no longer leads", async () => {
    start("node1", SERVICE, "default/svc2");
    await clock.advance(5_000);
    await stop();
    start("node1", SERVICE);
    await clock.advance(5_000);
    expect(statuses()).toEqual([expect.objectContaining({ serviceName: "svc1" })]);
  });

  test("two leaders in separate networks settle, and leave one object afterwards", async () => {
    const one = start("node1", SERVICE);
    const two = start("node2", SERVICE);
    await clock.advance(30_000);
    const before = writes();
    two.lead(SERVICE);
    await clock.advance(1_800_000);
    expect([writes() - before, statuses().length]).toEqual([0, 2]);
    await clock.advance(86_400_000);
    expect(writes() - before).toBeLessThan(20);
    one.lose(SERVICE);
    await clock.advance(2_000);
    expect(statuses()).toEqual(leader("node2"));
  });

  test.each([500, 12_000, 600_000])("notices when a split of %i ms has ended", async (ms) => {
    const one = start("node1", SERVICE);
    const two = start("node2");
    await clock.advance(30_000);
    two.lead(SERVICE);
    await clock.advance(ms);
    one.wonBack.length = two.wonBack.length = 0;
    two.lose(SERVICE);
    await clock.advance(600_000);
    expect([one.wonBack, two.wonBack]).toEqual([[SERVICE], []]);
  });

  test("has its object a second after a split, whenever that ends", async () => {
    for (let seconds = 1; seconds <= 30; seconds++) {
      const [winner, loser] = [start("node1", SERVICE), start("node2", SERVICE)];
      await clock.advance(seconds * 1_000);
      winner.memberReturned();
      loser.lose(SERVICE);
      await clock.advance(1_100);
      expect(statuses(), `after ${seconds} s`).toEqual(leader("node1"));
      await stop();
      api = new FakeKubeClient();
    }
  });

  test("takes a handover for no split", async () => {
    const one = start("node1", SERVICE);
    const two = start("node2");
    await clock.advance(30_000);
    two.lead(SERVICE);
    one.lose(SERVICE);
    await clock.advance(600_000);
    expect([one.wonBack, two.wonBack]).toEqual([[], []]);
  });

  test("a former leader doesn't delete the object of its successor later", async () => {
    const one = start("node1", SERVICE);
    start("node2", SERVICE);
    await clock.advance(30_000);
    one.lose(SERVICE);
    await clock.advance(2_000);
    const before = writes();
    await clock.advance(86_400_000);
    expect(writes()).toBe(before);
  });

  test("a failover after a long split replaces all other objects at once", async () => {
    start("node1", SERVICE);
    start("node2", SERVICE);
    await clock.advance(600_000);
    await stop();
    const three = start("node3");
    await clock.advance(5_000);
    three.lead(SERVICE);
    await clock.advance(0);
    expect(statuses()).toEqual(leader("node3"));
  });

  test("restores an object less and less often if a program keeps deleting it", async () => {
    const cleaner = new Informer({
      client: api,
      clock,
      random: seededRandom(1),
      log: silentLogger,
      type: serviceL2Statuses,
      onChange({ kind, object: { metadata, status } }) {
        if (kind === "deleted" || status === undefined) return;
        api.remove(serviceL2Statuses, { namespace, name: metadata.name });
      },
    });
    cleaner.start();
    start("node1", SERVICE);
    await clock.advance(86_400_000);
    expect(writes()).toBeLessThan(700);
    await cleaner.stop();
    await clock.advance(900_000);
    expect(statuses()).toEqual(leader("node1"));
  });

  test("repeats failed writes without a flood until the API server answers", async () => {
    const services = Array.from({ length: 20 }, (_, index) => `default/svc${index}`);
    const speaker = start("node1", "default/gone");
    await clock.advance(5_000);
    api.outage(true);
    const before = writes();
    speaker.lose("default/gone");
    for (const service of services) speaker.lead(service);
    await clock.advance(30_000);
    expect(writes() - before).toBeLessThan(20 * 30);
    api.outage(false);
    await clock.advance(15_000);
    expect(statuses()).toHaveLength(20);
  });
});

describe("LeaderStatuses, when a leader has died", () => {
  /** Leaves node1's objects of these Services, and returns a speaker that knows them. */
  async function successorOf(services: readonly string[]): Promise<Speaker> {
    start("node1", ...services);
    await clock.advance(5_000);
    await stop();
    const successor = start("node2");
    await clock.advance(1);
    return successor;
  }

  function failPatches(times: number): void {
    const error = new KubeError({ code: 500, reason: "InternalError", message: "try again" });
    api.failNext({ verb: "patch", times, error });
  }

  test("keeps its object until the new leader's is written", async () => {
    const successor = await successorOf([SERVICE]);
    failPatches(2);
    successor.lead(SERVICE);
    await clock.advance(100);
    expect(statuses()).toEqual(leader("node1"));
    await clock.advance(2_000);
    expect(statuses()).toEqual(leader("node2"));
  });

  test("keeps its object if the successor loses the VIP before it could write", async () => {
    const successor = await successorOf([SERVICE]);
    failPatches(1);
    successor.lead(SERVICE);
    await clock.advance(1);
    successor.lose(SERVICE);
    await clock.advance(5_000);
    expect(statuses()).toEqual(leader("node1"));
  });

  test("keeps its object while the successor is still deleting an earlier one", async () => {
    const successor = start("node2", SERVICE);
    await clock.advance(5_000);
    const remove = api.delete.bind(api);
    vi.spyOn(api, "delete").mockImplementationOnce(async (...args) => {
      await sleep(clock, 500);
      return remove(...args);
    });
    successor.lose(SERVICE);
    // Its deletion starts after a second, and node1 leads only during that request.
    await clock.advance(1_100);
    start("node1", SERVICE);
    await clock.advance(100);
    await stops.pop()?.();
    failPatches(5);
    successor.lead(SERVICE);
    await clock.advance(1_000);
    expect(statuses()).toEqual(leader("node1"));
    await clock.advance(10_000);
    expect(statuses()).toEqual(leader("node2"));
  });

  test("writes two objects at a time, and six after three seconds", async () => {
    const services = Array.from({ length: 60 }, (_, index) => `default/svc${index}`);
    const successor = await successorOf(services);
    const patch = api.patch.bind(api);
    let inFlight = 0;
    vi.spyOn(api, "patch").mockImplementation(async (...args) => {
      inFlight += 1;
      await sleep(clock, 100);
      inFlight -= 1;
      return patch(...args);
    });
    for (const service of services) successor.lead(service);
    await clock.advance(2_950);
    expect(inFlight).toBe(2);
    await clock.advance(200);
    expect(inFlight).toBe(6);
    await clock.advance(1_500);
    expect(statuses()).toEqual(services.flatMap(() => leader("node2")));
  });
});

describe("the result of the connection test", () => {
  const [eth1, eth0] = address.interfaces;
  const vlan = { ...eth0, name: "eth0.100" };
  const stored = (): CustomResource => api.peekAll(serviceL2Statuses)[0] ?? expect.unreachable();
  const hasResult = (): boolean => "test" in Object(stored().status);

  async function addResult(): Promise<void> {
    await clock.advance(5_000);
    const status = { ...Object(stored().status), test: { result: "Connected" } };
    api.put(serviceL2Statuses, { ...stored(), status });
    await clock.advance(1);
  }

  test.each([
    ["goes with another interface", [eth1], false],
    ["goes with a VLAN that has the same MAC address", [vlan], false],
    ["stays if an advertisement only names the same interface", [eth0], true],
  ])("%s", async (_, interfaces, stays) => {
    const speaker = start("node1");
    speaker.leadOn([eth0]);
    await addResult();
    speaker.leadOn(interfaces, true);
    speaker.leadOn(interfaces, true);
    await clock.advance(5_000);
    expect(hasResult()).toBe(stays);
  });

  test("for the new interfaces survives later writes", async () => {
    const speaker = start("node1");
    speaker.leadOn([eth0]);
    await addResult();
    speaker.leadOn([eth1]);
    await addResult();
    speaker.leadOn([eth1], true);
    await clock.advance(5_000);
    expect(hasResult()).toBe(true);
  });

  test.each([
    [[eth1], false],
    [[vlan], false],
    [[eth0], true],
  ])("after a restart with %j stays: %s", async (interfaces, stays) => {
    start("node1").leadOn([eth0], true);
    await addResult();
    await stop();
    const restarted = start("node1");
    await clock.advance(1);
    restarted.leadOn(interfaces);
    await clock.advance(5_000);
    expect(hasResult()).toBe(stays);
  });
});
