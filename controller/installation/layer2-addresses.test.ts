import { expect, onTestFinished, test } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { ipAddressPools, l2Advertisements } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log.ts";
import { seededRandom } from "../../lib/runtime/random.ts";
import { Layer2Addresses } from "./layer2-addresses.ts";

const NAME = { namespace: "metallb-system", name: "herald" };
const FIRST = ["192.0.2.1-192.0.2.9"];
const SECOND = ["192.0.2.0/24", "2001:db8::/120"];
const HOUR_MS = 3_600_000;

class Scene {
  readonly client = new FakeKubeClient();
  readonly clock = new FakeClock();
  readonly events: string[] = [];
  errors: readonly string[] = [];
  #running: Layer2Addresses | undefined;

  /** Replaces the active controller with one that has this value. */
  async run(addresses: readonly string[]): Promise<void> {
    await this.#running?.stop();
    const running = new Layer2Addresses({
      client: this.client,
      clock: this.clock,
      random: seededRandom(1),
      log: silentLogger,
      recorder: { event: ({ kind }, { message }) => this.events.push(`${kind}: ${message}`) },
      namespace: NAME.namespace,
      addresses,
      report: (errors) => (this.errors = errors),
    });
    this.#running = running;
    onTestFinished(() => running.stop());
    void running.start();
    await this.settle();
  }

  settle(): Promise<void> {
    return this.clock.advance(5_000);
  }

  specs(): unknown[] {
    return [ipAddressPools, l2Advertisements].map((type) => this.client.peek(type, NAME)?.spec);
  }

  get writes(): number {
    return this.client.calls.filter(({ verb }) => verb === "patch").length;
  }
}

test("creates both objects, and writes nothing more while the value stays", async () => {
  const scene = new Scene();
  await scene.run(FIRST);
  expect(scene.specs()).toEqual([{ addresses: FIRST }, { ipAddressPools: ["herald"] }]);

  await scene.run(FIRST);
  await scene.clock.advance(HOUR_MS);
  expect([scene.writes, scene.events, scene.errors]).toEqual([2, [], []]);
});

test("keeps the user's edits, and replaces the addresses only when the value changes", async () => {
  const scene = new Scene();
  await scene.run(FIRST);
  const pool = { addresses: ["198.51.100.0/24"], avoidBuggyIPs: true };
  const advertisement = { ipAddressPools: ["herald", "other"], interfaces: ["eth1"] };
  await scene.client.patch(ipAddressPools, NAME, { spec: pool });
  await scene.client.patch(l2Advertisements, NAME, { spec: advertisement });

  await scene.run(FIRST);
  expect(scene.specs()).toEqual([pool, advertisement]);

  await scene.run(SECOND);
  expect(scene.specs()).toEqual([{ ...pool, addresses: SECOND }, advertisement]);
});

test.each([ipAddressPools, l2Advertisements])("creates a deleted $kind again", async (type) => {
  const scene = new Scene();
  await scene.run(FIRST);
  const before = scene.specs();
  scene.client.remove(type, NAME);
  await scene.settle();
  expect(scene.specs()).toEqual(before);
});

test.each([
  { type: ipAddressPools, specs: [{}, undefined] },
  { type: l2Advertisements, specs: [{ addresses: FIRST }, {}] },
])("leaves someone else's $type.kind alone, and says so", async ({ type, specs }) => {
  const scene = new Scene();
  const foreign = scene.client.put(type, { metadata: NAME, spec: {} });
  await scene.run(FIRST);
  await scene.clock.advance(HOUR_MS);
  expect(scene.client.peek(type, NAME)).toEqual(foreign);
  expect(scene.specs()).toEqual(specs);
  expect(scene.errors).toEqual([expect.stringContaining("someone else created")]);
  expect(scene.events).toEqual([`${type.kind}: ${scene.errors[0]}`]);

  scene.client.remove(type, NAME);
  await scene.settle();
  expect(scene.specs()).toEqual([{ addresses: FIRST }, { ipAddressPools: ["herald"] }]);
  expect(scene.errors).toEqual([]);
});

test.each([
  { code: 500, message: "failed calling webhook" },
  { code: 403, message: "is forbidden" },
])("backs off after '$message', says why once, and recovers", async ({ code, message }) => {
  const scene = new Scene();
  const error = new KubeError({ code, reason: "", message });
  scene.client.failNext({ verb: "patch", times: 220, error });
  await scene.run(FIRST);
  await scene.clock.advance(HOUR_MS);
  expect(scene.writes).toBeLessThan(220);
  expect(scene.errors).toEqual([expect.stringContaining(message)]);
  expect(scene.events).toHaveLength(1);

  await scene.clock.advance(24 * HOUR_MS);
  expect(scene.specs()).toEqual([{ addresses: FIRST }, { ipAddressPools: ["herald"] }]);
  expect(scene.errors).toEqual([]);
});

test.each(["deletes", "restores"])("backs off while a program %s the pool", async (action) => {
  const scene = new Scene();
  await scene.run(FIRST);
  const old = scene.client.peek(ipAddressPools, NAME);
  expect.assert(old !== undefined);
  await scene.run(SECOND);
  for (let second = 0, seen = 0; second < 600; second++) {
    if (scene.writes > seen) {
      if (action === "deletes") scene.client.remove(ipAddressPools, NAME);
      else scene.client.put(ipAddressPools, old);
    }
    seen = scene.writes;
    await scene.clock.advance(1_000);
  }
  expect(scene.writes).toBeLessThan(40);

  await scene.clock.advance(60_000);
  expect(scene.specs()[0]).toEqual({ addresses: SECOND });
});

test("does nothing if the term has ended before it starts", async () => {
  const { client, clock } = new Scene();
  const stopped = new Layer2Addresses({
    client,
    clock,
    random: seededRandom(1),
    log: silentLogger,
    recorder: { event() {} },
    namespace: NAME.namespace,
    addresses: FIRST,
    report() {},
  });
  await stopped.stop();
  await stopped.start();
  expect(client.calls).toEqual([]);
});
