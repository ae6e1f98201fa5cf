/** What is tested again when a node comes or goes, or when a leader changes its interfaces. */
import { expect, test } from "vitest";
import { NODES, type PortState, TesterFixture, withOnePod } from "./testers-fake.ts";

/** The node that tests the fixture's Service while all are alive. */
const TESTER = "node3";

/** A fixture with two pods, after the first test of a port in this state. */
async function tested(state: PortState): Promise<TesterFixture> {
  const fixture = new TesterFixture();
  fixture.ports = new Map([[80, state]]);
  await fixture.pass(4_000);
  expect(new Set(fixture.tests)).toEqual(new Set([TESTER]));
  return fixture;
}

function stopTester(fixture: TesterFixture): void {
  fixture.testers[NODES.indexOf(TESTER)]?.stop();
  fixture.setState(TESTER, "down", "alive");
}

function failHalf(fixture: TesterFixture): void {
  fixture.nextAnswers = Array.from({ length: 5_000 }, (_, syn) => (syn % 2 ? "open" : "filtered"));
}

test.each([
  [0, 6_000],
  [10_000, 31_000],
  [70_000, 31_000],
])("a failure whose tester dies after %i ms is retried within %i ms", async (ms, withinMs) => {
  const fixture = await tested("closed");
  await fixture.pass(ms);
  stopTester(fixture);
  fixture.ports?.set(80, "open");
  await fixture.pass(withinMs);
  expect(fixture.result).toBe("Connected");
});

test.each(NODES.slice(1))("speakers that start retry a failure that %s has found", async (from) => {
  const fixture = new TesterFixture();
  fixture.ports = new Map([[80, "open"]]);
  fixture.patchStatus({ test: { from, result: "Partial" } });
  await fixture.pass(6_000);
  expect(fixture.result).toBe("Connected");
});

test("a failure is retried soon after a node returns, and stays until then", async () => {
  const fixture = await tested("closed");
  fixture.setState("node2", "down", "alive");
  await fixture.pass(10_000);
  fixture.setState("node2", "alive", "down");
  fixture.ports?.set(80, "open");
  await fixture.pass(4_000);
  expect(fixture.result).toBe("Refused");
  await fixture.pass(3_000);
  expect(fixture.result).toBe("Connected");
});

test.each([1_000, 2_000, 3_000, 4_000, 5_000])(
  "a repair after %i ms is tested once kube-proxy has it, although a retry is due",
  async (ms) => {
    const fixture = await tested("closed");
    await fixture.pass(ms);
    fixture.setPods(3);
    await fixture.pass(2_000);
    fixture.ports?.set(80, "open");
    await fixture.pass(6_000);
    expect(fixture.result).toBe("Connected");
  },
);

test("a node that keeps returning doesn't end the cooldown of one pod", async () => {
  const fixture = withOnePod("filtered");
  for (let turn = 0; turn < 10; turn += 1) {
    fixture.setState("node2", "alive", "away");
    await fixture.pass(10_000);
  }
  expect([fixture.result, fixture.mostSynsWithin(50_000)]).toEqual(["Silence", 2]);
});

test("a new tester doesn't write a success again", async () => {
  const fixture = await tested("open");
  stopTester(fixture);
  await fixture.pass(130_000);
  expect(fixture.tests.at(-1)).not.toBe(TESTER);
  expect(fixture.patches).toBe(1);
});

test.each([
  ["has died", stopTester],
  ["has lost its rank", (fixture: TesterFixture) => fixture.putInSubnet("node1", "node2")],
])("a leader that goes down is tested, although the result's writer %s", async (_, change) => {
  const fixture = await tested("open");
  change(fixture);
  await fixture.pass(130_000);
  fixture.setLeaderState("down", "alive");
  fixture.ports = undefined;
  await fixture.pass(70_000);
  expect(fixture.result).toBe("NoHost");
});

test("the failure of a dead node's pod is no result, even just after the return", async () => {
  const fixture = await tested("open");
  fixture.podNodes = ["node1"];
  fixture.unreadyPodNodes = ["node2"];
  fixture.setState("node2", "down", "alive");
  failHalf(fixture);
  fixture.setPods(2);
  await fixture.pass(20_000);
  fixture.setState("node2", "alive", "down");
  await fixture.pass(4_000);
  expect([fixture.result, fixture.patches]).toEqual(["Connected", 1]);
  await fixture.pass(20_000);
  expect(fixture.result).toBe("Partial");
});

test("pods that stay ready on a node that seems down are reported after a minute", async () => {
  const fixture = await tested("open");
  fixture.podNodes = ["node1", "node2"];
  fixture.setState("node2", "down", "alive");
  failHalf(fixture);
  fixture.setPods(2);
  await fixture.pass(75_000);
  expect(fixture.result).toBe("Partial");
});

test("a dead node doesn't hide that the pods on other nodes refuse connections", async () => {
  const fixture = new TesterFixture();
  fixture.ports = new Map([[80, "closed"]]);
  fixture.podNodes = ["node1", "node2"];
  fixture.setState("node2", "down", "alive");
  await fixture.pass(5_000);
  expect(fixture.result).toBe("Refused");
});

test("the only ready pod gets no SYN while its node is down, and so no cooldown", async () => {
  const fixture = withOnePod("filtered");
  fixture.podNodes = ["node2"];
  fixture.unreadyPodNodes = ["node3"];
  fixture.setState("node2", "down", "alive");
  await fixture.pass(20_000);
  expect(fixture.syns).toEqual([]);
  fixture.setState("node2", "alive", "down");
  fixture.ports?.set(22, "open");
  await fixture.pass(6_000);
  expect(fixture.result).toBe("Connected");
});

test("a test that began on the leader's former interfaces writes nothing", async () => {
  const fixture = new TesterFixture();
  await fixture.pass(3_000);
  fixture.patchStatus({ interfaces: [{ name: "eth1" }] });
  await fixture.pass(1_500);
  fixture.ports = new Map([[80, "open"]]);
  await fixture.pass(10_000);
  expect([fixture.result, fixture.patches]).toEqual(["Connected", 1]);
});

test("new interfaces are tested although a result has arrived late", async () => {
  const fixture = await tested("open");
  fixture.ports?.set(80, "closed");
  fixture.patchStatus({ interfaces: [{ name: "eth1" }] });
  await fixture.pass(6_000);
  expect(fixture.result).toBe("Refused");
});

test("interfaces that keep changing don't end the cooldown of one pod", async () => {
  const fixture = withOnePod("open");
  for (let turn = 0; turn < 10; turn += 1) {
    fixture.patchStatus({ interfaces: [{ name: `eth${turn}` }], test: undefined });
    await fixture.pass(8_000);
  }
  expect(fixture.mostSynsWithin(29_000)).toBe(2);
});

test("a test without an ARP reply starts no cooldown for the next tester", async () => {
  const fixture = new TesterFixture();
  fixture.pods = 1;
  await fixture.pass(5_000);
  expect(fixture.result).toBe("NoHost");
  stopTester(fixture);
  fixture.ports = new Map([[80, "open"]]);
  await fixture.pass(7_000);
  expect(fixture.result).toBe("Connected");
});
