import { expect, onTestFinished, test } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { ipAddressPools, l2Advertisements } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { Layer2Addresses } from "./layer2-addresses.ts";

const NAME = { namespace: "metallb-system", name: "herald" };
const FIRST = ["192.0.2.1-192.0.2.9"];
const SECOND = ["192.0.2.0/24", "2001:db8::/120"];
const HOUR_MS = 3_600_000;

class Fixture {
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
  const fixture = new Fixture();
  await fixture.run(FIRST);
  expect(fixture.specs()).toEqual([{ addresses: FIRST }, { ipAddressPools: ["herald"] }]);

  await fixture.run(FIRST);
  await fixture.clock.advance(HOUR_MS);
  expect([fixture.writes, fixture.events, fixture.errors]).toEqual([2, [], []]);
});

test("keeps the user's edits, and replaces the addresses only when the value changes", async () => {
  const fixture = new Fixture();
  await fixture.run(FIRST);
  const pool = { addresses: ["198.51.100.0/24"], avoidBuggyIPs: true };
  const advertisement = { ipAddressPools: ["herald", "other"], interfaces: ["eth1"] };
  await fixture.client.patch(ipAddressPools, NAME, { spec: pool });
  await fixture.client.patch(l2Advertisements, NAME, { spec: advertisement });

  await fixture.run(FIRST);
  expect(fixture.specs()).toEqual([pool, advertisement]);

  await fixture.run(SECOND);
  expect(fixture.specs()).toEqual([{ ...pool, addresses: SECOND }, advertisement]);
});

test.each([ipAddressPools, l2Advertisements])("creates a deleted $kind again", async (type) => {
  const fixture = new Fixture();
  await fixture.run(FIRST);
  const before = fixture.specs();
  fixture.client.remove(type, NAME);
  await fixture.settle();
  expect(fixture.specs()).toEqual(before);
});

test.each([
  { type: ipAddressPools, specs: [{}, undefined] },
  { type: l2Advertisements, specs: [{ addresses: FIRST }, {}] },
])("leaves someone else's $type.kind alone, and says so", async ({ type, specs }) => {
  const fixture = new Fixture();
  const foreign = fixture.client.put(type, { metadata: NAME, spec: {} });
  await fixture.run(FIRST);
  await fixture.clock.advance(HOUR_MS);
  expect(fixture.client.peek(type, NAME)).toEqual(foreign);
  expect(fixture.specs()).toEqual(specs);
  expect(fixture.errors).toEqual([expect.stringContaining("someone else created")]);
  expect(fixture.events).toEqual([`${type.kind}: ${fixture.errors[0]}`]);

  fixture.client.remove(type, NAME);
  await fixture.settle();
  expect(fixture.specs()).toEqual([{ addresses: FIRST }, { ipAddressPools: ["herald"] }]);
  expect(fixture.errors).toEqual([]);
});

test.each([
  { code: 500, message: "failed calling webhook" },
  { code: 403, message: "is forbidden" },
])("backs off after '$message', says why once, and recovers", async ({ code, message }) => {
  const fixture = new Fixture();
  const error = new KubeError({ code, reason: "", message });
  fixture.client.failNext({ verb: "patch", times: 220, error });
  await fixture.run(FIRST);
  await fixture.clock.advance(HOUR_MS);
  expect(fixture.writes).toBeLessThan(220);
  expect(fixture.errors).toEqual([expect.stringContaining(message)]);
  expect(fixture.events).toHaveLength(1);

  await fixture.clock.advance(24 * HOUR_MS);
  expect(fixture.specs()).toEqual([{ addresses: FIRST }, { ipAddressPools: ["herald"] }]);
  expect(fixture.errors).toEqual([]);
});

test.each(["deletes", "restores"])("backs off while a program %s the pool", async (action) => {
  const fixture = new Fixture();
  await fixture.run(FIRST);
  const old = fixture.client.peek(ipAddressPools, NAME);
  expect.assert(old !== undefined);
  await fixture.run(SECOND);
  for (let second = 0, seen = 0; second < 600; second++) {
    if (fixture.writes > seen) {
      if (action === "deletes") fixture.client.remove(ipAddressPools, NAME);
      else fixture.client.put(ipAddressPools, old);
    }
    seen = fixture.writes;
    await fixture.clock.advance(1_000);
  }
  expect(fixture.writes).toBeLessThan(40);

  await fixture.clock.advance(60_000);
  expect(fixture.specs()[0]).toEqual({ addresses: SECOND });
});

test("does nothing if it's stopped before it starts", async () => {
  const { client, clock } = new Fixture();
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
