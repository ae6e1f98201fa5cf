import { expect, test } from "vitest";
import { type TesterFixture, withOnePod } from "./testers-fake.ts";

/** Makes the only pod unready for a while. */
async function restartContainer(fixture: TesterFixture): Promise<void> {
  fixture.setPods(0);
  await fixture.withdraw();
  await fixture.pass(2_000);
  fixture.setPods(1);
  fixture.announce();
}

/** Opens the port after 5 seconds, and returns the result after 10. */
async function resultOfLateStart(fixture: TesterFixture): Promise<unknown> {
  fixture.ports?.set(22, "closed");
  await fixture.pass(5_000);
  fixture.ports?.set(22, "open");
  await fixture.pass(5_000);
  return fixture.result;
}

test("a new pod that listens late is reachable soon", async () => {
  expect(await resultOfLateStart(withOnePod("closed"))).toBe("Connected");
});

test.each([5_000, 20_000, 28_000, 40_000])(
  "a container that restarts after %i ms and listens late is reachable soon",
  async (ms) => {
    const fixture = withOnePod("open");
    await fixture.pass(ms);
    await restartContainer(fixture);
    expect(await resultOfLateStart(fixture)).toBe("Connected");
  },
);

test.each([4_000, 36_000, 45_000])(
  "a pod that replaces one that has refused for %i ms is reachable soon",
  async (ms) => {
    const fixture = withOnePod("closed");
    await fixture.pass(ms);
    fixture.setPods(1);
    expect(await resultOfLateStart(fixture)).toBe("Connected");
  },
);

test("the early retry is kept for a new pod that isn't ready yet", async () => {
  const fixture = withOnePod("closed");
  await fixture.pass(55_000);
  fixture.addUnreadyPod();
  await fixture.pass(15_000);
  fixture.setPods(1);
  expect(await resultOfLateStart(fixture)).toBe("Connected");
});

test.each([
  ["just before a test", 2_200],
  ["during a test", 2_600],
])("a replacement that becomes ready %s doesn't count as a second pod", async (_when, ms) => {
  const fixture = withOnePod("open");
  fixture.ports?.set(80, "open");
  await fixture.pass(40_000);
  for (let update = 0; update < 2; update++) {
    fixture.addUnreadyPod();
    await fixture.pass(ms);
    fixture.setPods(2);
    await fixture.pass(1_000);
    fixture.setPods(1);
    await fixture.pass(70_000);
  }
  // Each of the two ports gets one SYN.
  expect(fixture.mostSynsWithin(30_000)).toBe(2);
});

test.each([1, 6])("a second pod that stays is tested soon, with %i changes", async (changes) => {
  const fixture = withOnePod("open");
  await fixture.pass(5_000);
  for (let change = 0; change < changes; change++) {
    fixture.setPods(2);
    await fixture.pass(4_200 / changes);
  }
  expect(fixture.mostSynsWithin(2_000)).toBe(8);
});

test("many ports don't delay the early retry", async () => {
  const fixture = withOnePod("closed");
  const ports = Array.from({ length: 9 }, (_, index) => 22 + index);
  fixture.ports = new Map(ports.map((port) => [port, "closed"]));
  await fixture.pass(5_000);
  fixture.ports = new Map(ports.map((port) => [port, "open"]));
  await fixture.pass(10_000);
  expect(fixture.result).toBe("Connected");
});

test("a Service that is deleted during its test leaves no timer", async () => {
  const fixture = withOnePod("filtered");
  await fixture.pass(1_200);
  fixture.setPods(0);
  await fixture.withdraw();
  await fixture.pass(60_000);
  const { timers } = fixture.clock;
  for (const tester of fixture.testers) await tester.stop();
  expect(fixture.clock.timers).toBe(timers);
});

test("only the first refusal since an accepted connection gets an early retry", async () => {
  const fixture = withOnePod("closed");
  fixture.nextAnswers = ["closed", "closed", "closed", "open"];
  await fixture.pass(170_000);
  const seconds = fixture.syns.map(({ at }) => Math.round(at / 1000));
  expect(seconds).toEqual([1, 7, 38, 68, 128, 135, 165]);
});

test.each([
  ["closed", 10_000],
  ["filtered", 10_000],
  ["filtered", 8_000],
] as const)("a new targetPort ends the cooldown of a %s port after %i ms", async (state, ms) => {
  const fixture = withOnePod(state);
  await fixture.pass(ms);
  fixture.ports?.set(22, "open");
  fixture.changeTargetPort();
  await fixture.pass(4_000);
  expect(fixture.result).toBe("Connected");
});

test.each([
  { before: ["192.0.2.80"], result: "Connected" },
  { before: ["10.0.0.80", "2001:db8::80"], result: "Connected" },
  { before: [], result: "Connected" },
  { before: ["10.0.0.80"], result: "Silence" },
])("only other IPs in the status end the cooldown: $before", async ({ before, result }) => {
  const fixture = withOnePod("filtered");
  await fixture.pass(10_000);
  fixture.ports?.set(22, "open");
  fixture.changeIps(before, ["10.0.0.80"]);
  await fixture.pass(4_000);
  expect(fixture.result).toBe(result);
});

test("a new leader ends the cooldown", async () => {
  const fixture = withOnePod("closed");
  await fixture.pass(10_000);
  await fixture.withdraw();
  fixture.announce("node2");
  await fixture.pass(2_000);
  expect(fixture.result).toBe("Refused");
});

test("a restart doesn't shorten the cooldown after silence", async () => {
  const fixture = withOnePod("filtered");
  await fixture.pass(10_000);
  await restartContainer(fixture);
  await fixture.pass(45_000);
  expect(fixture.syns).toHaveLength(2);
});

test("a test is repeated soon if the pod wasn't ready at its end", async () => {
  const fixture = withOnePod("open");
  fixture.nextAnswers = ["filtered"];
  await fixture.pass(1_200);
  fixture.setPods(0);
  await fixture.pass(5_000);
  fixture.setPods(1);
  await fixture.pass(7_000);
  expect([fixture.result, fixture.syns.length, fixture.patches]).toEqual(["Connected", 2, 1]);
});

test("a failure starts no cooldown if its test began with two pods", async () => {
  const fixture = withOnePod("filtered");
  fixture.pods = 2;
  await fixture.pass(7_000);
  fixture.ports?.set(22, "open");
  fixture.setPods(1);
  await fixture.pass(8_000);
  expect([fixture.result, fixture.patches]).toEqual(["Connected", 2]);
});

test("a test that sends no SYN starts no cooldown", async () => {
  const fixture = withOnePod("open");
  fixture.ports = undefined;
  await fixture.pass(5_000);
  expect(fixture.result).toBe("NoHost");
  fixture.ports = new Map([[80, "open"]]);
  await fixture.pass(5_000);
  expect(fixture.result).toBe("Connected");
});
