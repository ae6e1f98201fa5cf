import { expect, test } from "vitest";
import { KubeError } from "../../../lib/kube/client.ts";
import { serviceL2Statuses } from "../../../lib/kube/objects.ts";
import { type PortState, TesterFixture, withOnePod } from "./testers-fake.ts";

/** A Service with two pods, whose ports from 80 on have these states. */
function withPorts(...states: PortState[]): TesterFixture {
  const fixture = new TesterFixture();
  fixture.ports = new Map(states.map((state, index) => [80 + index, state]));
  return fixture;
}

function statusOf({ client }: TesterFixture): unknown {
  return client.peekAll(serviceL2Statuses)[0]?.status;
}

/** Lets time pass, and returns the SYNs per test of a port. */
async function synsPerRun(fixture: TesterFixture, ms = 120_000): Promise<number> {
  fixture.syns.length = 0;
  fixture.tests.length = 0;
  await fixture.pass(ms);
  return fixture.syns.length / fixture.tests.length;
}

test.each(["closed", "filtered"] as const)(
  "a %s port gets a whole first test, and then two SYNs per retest",
  async (state) => {
    const fixture = withPorts(state);
    await fixture.pass(state === "closed" ? 4_000 : 11_000);
    expect(fixture.syns).toHaveLength(8 + 32);
    expect(await synsPerRun(fixture)).toBe(2);
    expect(fixture.mostSynsWithin(4_000)).toBe(2);
  },
);

test("another kind of failure doesn't cause a whole test", async () => {
  const fixture = withPorts("closed");
  await fixture.pass(4_000);
  fixture.ports?.set(80, "filtered");
  expect(await synsPerRun(fixture)).toBe(2);
  expect([fixture.result, fixture.mostSynsWithin(4_000)]).toEqual(["Silence", 2]);
});

test("retests are short although the API server refuses the result", async () => {
  const fixture = withPorts("closed");
  const error = new KubeError({ code: 403, reason: "Forbidden", message: "no" });
  fixture.client.failNext({ verb: "patch", times: 1_000, error });
  await fixture.pass(4_000);
  expect(await synsPerRun(fixture)).toBe(2);
});

test("a port that the status doesn't name gets short retests too", async () => {
  const fixture = withPorts("filtered", "filtered");
  await fixture.pass(20_000);
  fixture.patchStatus({ test: { ...Object(statusOf(fixture)).test, ports: [80] } });
  expect(await synsPerRun(fixture)).toBe(2);
});

test("a new tester knows from the status that the port fails", async () => {
  const fixture = withPorts("closed");
  await fixture.pass(4_000);
  const next = fixture.tests[0] === "node2" ? "node3" : "node2";
  fixture.putInSubnet(next);
  expect(await synsPerRun(fixture)).toBe(2);
  expect(fixture.tests).toContain(next);
});

test("a test that a user asks for is a whole one", async () => {
  const fixture = withPorts("closed");
  await fixture.pass(10_000);
  fixture.patchStatus({ test: undefined });
  await synsPerRun(fixture, 4_000);
  expect(fixture.syns).toHaveLength(8 + 32);
});

test("a port that works again gets a short test", async () => {
  const fixture = withPorts("closed");
  await fixture.pass(4_000);
  fixture.ports?.set(80, "open");
  await synsPerRun(fixture, 10_000);
  expect([fixture.result, fixture.syns.length]).toEqual(["Connected", 2 + 8]);
});

test("one working connection of a retest leads to a whole test", async () => {
  const fixture = withPorts("closed");
  await fixture.pass(4_000);
  fixture.nextAnswers = Array.from({ length: 999 }, (_, index) => (index % 2 ? "open" : "closed"));
  await fixture.pass(30_000);
  expect(fixture.result).toBe("Partial");
});

test("two lost SYNs to a closed port don't fail a Service that works", async () => {
  const fixture = withPorts("closed", "open");
  await fixture.pass(10_000);
  fixture.nextAnswers = ["filtered", "filtered"];
  await fixture.pass(120_000);
  expect([fixture.result, fixture.patches, fixture.nextAnswers]).toEqual(["Connected", 1, []]);
});

test("the status stops saying that only one SYN was sent", async () => {
  const fixture = withOnePod("closed");
  await fixture.pass(10_000);
  fixture.setPods(2);
  await fixture.pass(10_000);
  expect(statusOf(fixture)).toMatchObject({
    test: { result: "Refused", connections: { attempts: 2 } },
  });
});

test("an address whose family the tester lacks is untested, and hides no failure", async () => {
  const fixture = new TesterFixture(["fd00::80", "10.0.0.80"]);
  fixture.ports = new Map([
    [80, "open"],
    [81, "open"],
  ]);
  await fixture.pass(10_000);
  expect(statusOf(fixture)).toMatchObject({
    test: { result: "OtherNetwork", address: "fd00::80" },
  });
  expect(await synsPerRun(fixture, 600_000)).toBe(8);
  fixture.ports.set(81, "filtered");
  await fixture.pass(600_000);
  expect(fixture.result).toBe("Silence");
});
