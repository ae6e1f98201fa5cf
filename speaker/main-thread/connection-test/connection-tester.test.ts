import { beforeEach, describe, expect, test } from "vitest";
import { KubeError } from "../../../lib/kube/client.ts";
import { FakeKubeClient } from "../../../lib/kube/fake/client-fake.ts";
import { serviceL2Statuses } from "../../../lib/kube/objects.ts";
import { formatIpAddress } from "../../../lib/net/ip-address.ts";
import { AddressTable } from "../../../lib/placement/address-table.ts";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../../lib/runtime/random-fake.ts";
import { infoOf } from "../../election/context-fake.ts";
import { FakePacketNetwork } from "../../linux/sockets/packet-socket-fake.ts";
import type { TestResult } from "./connection-test.ts";
import { ConnectionTester } from "./connection-tester.ts";
import { combineAddresses, combinePorts } from "./service-outcome.ts";
import { namespace, NODES, type PortState, TesterFixture, withOnePod } from "./testers-fake.ts";

test("one speaker tests the Service, and confirms a failure", async () => {
  const fixture = new TesterFixture();
  await fixture.pass(8_000);
  expect(fixture.tests).toHaveLength(2);
  expect(new Set(fixture.tests).size).toBe(1);
  expect(fixture.client.peekAll(serviceL2Statuses)[0]?.status).toMatchObject({
    test: { from: fixture.tests[0], result: "NoHost" },
  });
});

test.each(NODES.slice(1))("%s tests if it's the only backup in the VIP's subnet", async (node) => {
  const fixture = new TesterFixture();
  fixture.putInSubnet("node1", node);
  await fixture.pass(8_000);
  expect(new Set(fixture.tests)).toEqual(new Set([node]));
});

test("an isolated speaker reports no failure, and tests soon afterwards", async () => {
  const fixture = new TesterFixture();
  const setIsolated = (isIsolated: boolean): void => {
    for (const tester of fixture.testers) tester.onThreadMessage({ kind: "isolation", isIsolated });
  };
  await fixture.pass(1_500);
  setIsolated(true);
  await fixture.pass(20_000);
  expect([fixture.tests.length, fixture.patches]).toEqual([1, 0]);
  setIsolated(false);
  await fixture.pass(12_000);
  expect(fixture.patches).toBe(1);
});

test("a Service that no speaker took for its first test is tested soon", async () => {
  const fixture = new TesterFixture();
  fixture.setLeaderState("down", "alive");
  await fixture.pass(3_000);
  expect(fixture.tests).toEqual([]);
  fixture.setLeaderState("alive", "down");
  await fixture.pass(25_000);
  expect(fixture.patches).toBe(1);
});

test.each([
  [0, 3_800],
  [1_200, 10_000],
  [0, 19_900],
])("a leader's speaker that stops at %i ms for %i ms causes no failure", async (at, ms) => {
  const fixture = new TesterFixture();
  fixture.pods = 1;
  await fixture.pass(at);
  fixture.setLeaderState("away", "alive");
  await fixture.pass(ms);
  fixture.setLeaderState("alive", "away");
  fixture.ports = new Map([[80, "open"]]);
  await fixture.pass(7_000);
  expect([fixture.result, fixture.patches]).toEqual(["Connected", 1]);
});

test("a leader whose speaker stays away is reported after the time for a restart", async () => {
  const fixture = new TesterFixture();
  fixture.setLeaderState("away", "alive");
  await fixture.pass(20_000);
  expect(fixture.result).toBeUndefined();
  await fixture.pass(10_000);
  expect(fixture.result).toBe("NoHost");
});

test("a leader whose node was down gets no time for a restart", async () => {
  const fixture = new TesterFixture();
  fixture.setLeaderState("away", "alive");
  fixture.setLeaderState("down", "away");
  fixture.setLeaderState("away", "down");
  await fixture.pass(5_000);
  expect(fixture.result).toBe("NoHost");
});

test("a result says whether its test came from another subnet", async () => {
  const fixture = new TesterFixture();
  const status = (): unknown => fixture.client.peekAll(serviceL2Statuses)[0]?.status;
  fixture.putInSubnet("node1");
  await fixture.pass(8_000);
  expect(status()).toHaveProperty("test.isFromOtherSubnet", true);

  fixture.putInSubnet("node1", "node2");
  await fixture.pass(90_000);
  expect(status()).toHaveProperty("test.from", "node2");
  expect(status()).not.toHaveProperty("test.isFromOtherSubnet");
});

describe("a partial result without kube-proxy", () => {
  let fixture: TesterFixture;
  const status = (): unknown => fixture.client.peekAll(serviceL2Statuses)[0]?.status;
  const failHalf = async (state: PortState): Promise<void> => {
    fixture.nextAnswers = Array.from({ length: 1_000 }, (_, syn) => (syn % 2 ? "open" : state));
    await fixture.pass(40_000);
    expect(fixture.result).toBe("Partial");
  };

  beforeEach(async () => {
    fixture = new TesterFixture();
    fixture.ports = new Map([[80, "open"]]);
    fixture.hasKubeProxy = false;
    await failHalf("filtered");
  });

  test.each([true, undefined])("says so until the probe returns %s", async (hasKubeProxy) => {
    expect(status()).toHaveProperty("test.lacksKubeProxy", true);
    fixture.hasKubeProxy = hasKubeProxy;
    await failHalf("filtered");
    expect(status()).not.toHaveProperty("test.lacksKubeProxy");
  });

  test("is written again when refusals begin or end, although the share stays", async () => {
    await failHalf("closed");
    expect(status()).toHaveProperty("test.connections.refused", 16);
    await failHalf("filtered");
    expect(status()).toHaveProperty("test.connections.refused", 0);
    expect(fixture.patches).toBe(3);
  });
});

test.each(NODES.slice(1))(
  "a Service is tested although %s has lost the API server",
  async (node) => {
    const fixture = new TesterFixture();
    fixture.testers[NODES.indexOf(node)]?.stop();
    const info = { ...infoOf("a"), isSynced: false };
    for (const each of fixture.testers) each.onThreadMessage({ kind: "memberInfo", node, info });
    await fixture.pass(8_000);
    expect(fixture.client.peekAll(serviceL2Statuses)[0]?.status).toHaveProperty("test");
  },
);

test("retests soon after a failure, because applications can start to listen late", async () => {
  const fixture = new TesterFixture();
  await fixture.pass(60_000);
  expect(fixture.tests.length).toBe(4);
});

test("tests a Service that works at least once a minute", async () => {
  const fixture = new TesterFixture();
  fixture.patchStatus({ test: { from: "node2", result: "Connected" } });
  await fixture.pass(65_000);
  expect(fixture.client.peekAll(serviceL2Statuses)[0]?.status).toMatchObject({
    test: { result: "NoHost" },
  });
});

test("doesn't test before the status names the leader", async () => {
  const fixture = new TesterFixture();
  fixture.patchStatus({ node: undefined });
  await fixture.pass(20_000);
  expect(fixture.tests).toEqual([]);
});

test("writes no result if the tester has taken over the address", async () => {
  const fixture = new TesterFixture();
  await fixture.pass(1_200);
  fixture.leaders = [...fixture.tests];
  await fixture.pass(20_000);
  expect(fixture.tests).toHaveLength(1);
  expect(fixture.client.peekAll(serviceL2Statuses)[0]?.status).not.toHaveProperty("test");
});

test("tests again if the pods change during a test", async () => {
  const fixture = new TesterFixture();
  await fixture.pass(1_200);
  expect(fixture.tests).toHaveLength(1);
  fixture.setPods(2);
  await fixture.pass(8_000);
  expect(fixture.tests).toHaveLength(3);
});

const times = (count: number, state: PortState): PortState[] =>
  Array.from({ length: count }, () => state);

test.each<[PortState[], object]>([
  [["open", "open"], { result: "Connected", ports: [1, 2] }],
  [["open", "closed"], { result: "Connected", ports: [1], closedPorts: [2] }],
  [["open", "filtered"], { result: "Silence", ports: [2] }],
  [
    [...times(5, "closed"), "open", "filtered"],
    { result: "Silence", ports: [7], closedPorts: [1, 2, 3, 4, 5] },
  ],
  [["closed", "filtered"], { result: "Silence", ports: [2], closedPorts: [1] }],
  [times(5, "closed"), { result: "Refused", ports: [1, 2, 3, 4, 5] }],
  [times(5, "filtered"), { result: "Silence", ports: [1, 2, 3, 4], skippedPorts: 1 }],
])("with the ports %j, writes %j, and only once", async (states, expected) => {
  const fixture = new TesterFixture();
  fixture.ports = new Map(states.map((state, index) => [index + 1, state]));
  await fixture.pass(200_000);
  expect(Object(fixture.client.peekAll(serviceL2Statuses)[0]?.status).test).toEqual({
    from: "node3",
    connections: expect.anything(),
    ...expected,
  });
  expect(fixture.client.calls.filter(({ verb }) => verb === "patch")).toHaveLength(1);
});

test("forgets a closed port when it opens", async () => {
  const fixture = new TesterFixture();
  const written = (): unknown => Object(fixture.client.peekAll(serviceL2Statuses)[0]?.status).test;
  fixture.ports = new Map([[80, "open"]]);
  fixture.ports.set(443, "closed");
  await fixture.pass(10_000);
  expect(written()).toHaveProperty("closedPorts", [443]);
  fixture.ports.set(443, "open");
  await fixture.pass(70_000);
  expect(written()).not.toHaveProperty("closedPorts");
});

test("finds FTP's port behind 1,000 passive ones, and tests only some of those", async () => {
  const fixture = new TesterFixture();
  fixture.ports = new Map(times(1000, "closed").map((state, index) => [30_000 + index, state]));
  fixture.ports.set(21, "open");
  await fixture.pass(300_000);
  expect(fixture.client.peekAll(serviceL2Statuses)[0]?.status).toMatchObject({
    test: { result: "Connected", ports: [21], skippedPorts: 901 },
  });
  expect(fixture.tests.length).toBeLessThan(200);
});

test.each<[TestResult[], object]>([
  [["Refused", "Refused"], { result: "Connected", closedPorts: [443] }],
  [["Connected", "Refused"], { result: "Refused", address: "1", ports: [443] }],
  [["Refused", "Connected"], { result: "Refused", address: "0", ports: [443] }],
])("a second port with %j on its two addresses gives %j", (results, expected) => {
  const outcomes = results.map((result, index) => ({
    result,
    address: String(index),
    connections: { attempts: 1, connected: Number(result === "Connected"), refused: 0 },
  }));
  const second = { ...combineAddresses(outcomes), port: 443 };
  expect(combinePorts([{ result: "Connected", port: 80 }, second], 2)).toMatchObject(expected);
});

test("finds the last of 100 ports closed, and tests such a Service less often", async () => {
  const fixture = new TesterFixture();
  fixture.ports = new Map(Array.from({ length: 99 }, (_, index) => [index + 1, "open"]));
  fixture.ports.set(100, "closed");
  await fixture.pass(10_000);
  // Each of the four speakers has a quarter of the 20 tests per second.
  expect(fixture.tests.length).toBeLessThanOrEqual(50);
  await fixture.pass(110_000);
  expect(fixture.client.peekAll(serviceL2Statuses)[0]?.status).toMatchObject({
    test: { result: "Connected", closedPorts: [100] },
  });
  expect(fixture.tests).toHaveLength(101);
});

test("tests a new Service soon, however many others fail", async () => {
  const clock = new FakeClock();
  const table = new AddressTable();
  const tested: string[] = [];
  const common = {
    client: new FakeKubeClient(),
    clock,
    random: seededRandom(1),
    log: silentLogger,
    namespace,
  };
  const tester = new ConnectionTester({
    ...common,
    node: "node2",
    table,
    leads: () => false,
    podCountOf: () => 2,
    podNodesOf: () => ({ usable: [], all: [] }),
    isTurnedOff: () => false,
    forwarding: { hasKubeProxy: () => true },
    tcpPortsOf: () => [80],
    defaultGateways: () => [],
    openConnectionTestSockets: (_index, target) => {
      tested.push(formatIpAddress(target));
      return [new FakePacketNetwork().open(), new FakePacketNetwork().open()];
    },
  });
  tester.onThreadMessage({
    kind: "started",
    interfaces: [
      {
        name: "eth0",
        index: 2,
        mac: "02:00:00:00:00:02",
        usable: true,
        addresses: [{ address: "10.0.0.2", prefixLength: 8 }],
      },
    ],
  });
  const lead = (name: string, address: string): void => {
    table.apply([
      [
        `default/${name}`,
        {
          kind: "announce",
          addresses: [address],
          candidates: [],
          sample: { protocol: "TCP", port: 80, clients: [] },
        },
      ],
    ]);
    const object = {
      metadata: {
        namespace,
        name,
        labels: { "metallb.io/service-name": name, "metallb.io/service-namespace": "default" },
      },
      status: { node: "node1" },
    };
    tester.statusChanged({ kind: "added", object });
  };
  // Add nine more speakers. Most of the Services then have one of them as their tester.
  for (let other = 3; other < 12; other++) {
    tester.onThreadMessage({
      kind: "member",
      node: `node${other}`,
      state: "alive",
      before: undefined,
    });
  }
  for (let index = 0; index < 800; index++) {
    lead(`failing${index}`, `10.1.${index >> 8}.${index & 255}`);
  }
  await clock.advance(60_000);
  for (let index = 0; index < 20; index++) lead(`new${index}`, `10.2.0.${index}`);
  await clock.advance(3_000);
  expect(tested.filter((address) => address.startsWith("10.2."))).not.toEqual([]);
  tester.stop();
});

test.each(["down", "away"] as const)(
  "testers that see each other as %s don't overwrite each other's result",
  async (state) => {
    const fixture = new TesterFixture();
    fixture.ports = new Map([[80, "open"]]);
    fixture.isolateNode4(state);
    await fixture.pass(130_000);
    const before = fixture.patches;
    await fixture.pass(300_000);
    expect([before > 0, fixture.patches]).toEqual([true, before]);
  },
);

test("a success is written again after a 404 of a starting API server", async () => {
  const fixture = withOnePod("open");
  const error = new KubeError({ code: 404, reason: "NotFound", message: "no such resource" });
  fixture.client.failNext({ verb: "patch", error });
  await fixture.pass(5_000);
  expect([fixture.result, fixture.syns.length]).toEqual(["Connected", 1]);
});

test("a result isn't written again after its status was deleted", async () => {
  const fixture = withOnePod("open");
  const error = new KubeError({ code: 404, reason: "NotFound", message: "no such object" });
  fixture.client.failNext({ verb: "patch", error, times: Infinity });
  await fixture.pass(5_000);
  await fixture.withdraw();
  const { patches } = fixture;
  await fixture.pass(60_000);
  expect(fixture.patches).toBe(patches);
});

test("a result that the API server refuses is written less and less often", async () => {
  const fixture = new TesterFixture();
  const error = new KubeError({ code: 403, reason: "Forbidden", message: "broken house rule" });
  fixture.client.failNext({ verb: "patch", error, times: Infinity });
  await fixture.pass(300_000);
  const before = fixture.patches;
  await fixture.pass(300_000);
  expect(fixture.patches - before).toBeGreaterThan(0);
  expect(fixture.patches - before).toBeLessThanOrEqual(7);
});

test("another failure replaces the known one only if it lasts", async () => {
  const fixture = new TesterFixture();
  const ports = new Map<number, PortState>([[80, "closed"]]);
  fixture.ports = ports;
  await fixture.pass(10_000);
  const before = fixture.patches;
  const tests = fixture.tests.length;
  ports.set(80, "filtered");
  while (fixture.tests.length < tests + 2) await fixture.pass(100);
  ports.set(80, "closed");
  await fixture.pass(60_000);
  expect(fixture.patches).toBe(before);
  ports.set(80, "filtered");
  await fixture.pass(60_000);
  expect(fixture.patches).toBe(before + 1);
});

test.each<[PortState, TestResult, number, number]>([
  ["open", "Connected", 1, 30_000],
  ["closed", "Refused", 2, 30_000],
  ["filtered", "Silence", 2, 50_000],
])("one pod whose port is %s gives %s, with %i SYNs in %i ms", async (state, result, syns, ms) => {
  const fixture = withOnePod(state);
  await fixture.pass(10_000);
  expect(fixture.result).toBe(result);
  fixture.ports?.set(22, "open");
  for (let change = 0; change < 20; change++) {
    fixture.setPods(1);
    await fixture.pass(3_000);
  }
  expect([fixture.result, fixture.mostSynsWithin(ms)]).toEqual(["Connected", syns]);
});

test.each<[PortState[], TestResult]>([
  [["filtered", "open"], "Connected"],
  [["filtered", "closed"], "Refused"],
])("two SYNs that find one pod %j give %s", async (answers, result) => {
  const fixture = withOnePod("filtered");
  fixture.nextAnswers = [...answers];
  await fixture.pass(10_000);
  expect([fixture.result, fixture.syns.length, fixture.patches]).toEqual([result, 2, 1]);
});

test("a lost SYN doesn't hide that one pod listens on its second address", async () => {
  const fixture = withOnePod("open", ["10.0.0.80", "10.0.0.81"]);
  const firstTest: PortState[] = ["closed", "open"];
  fixture.nextAnswers = [...firstTest, "closed", "filtered", "open"];
  await fixture.pass(30_000);
  expect([fixture.result, fixture.nextAnswers, fixture.patches]).toEqual(["Refused", [], 1]);
});

test.each<[PortState[], TestResult, string]>([
  [["open", "filtered", "filtered"], "Silence", "10.0.0.81"],
  [["open", "closed"], "Refused", "10.0.0.81"],
  [["closed", "filtered", "open"], "Refused", "10.0.0.80"],
])("only a silent address of one pod gets a second SYN: %j", async (answers, result, address) => {
  const fixture = withOnePod("open", ["10.0.0.80", "10.0.0.81"]);
  fixture.nextAnswers = [...answers];
  for (let step = 0; step < 15 && fixture.patches === 0; step++) await fixture.pass(1_000);
  expect(fixture.syns).toHaveLength(answers.length);
  expect(fixture.client.peekAll(serviceL2Statuses)).toMatchObject([
    { status: { test: { result, address } } },
  ]);
});

test("a new tester keeps the cooldown of the former one", async () => {
  const fixture = withOnePod("open");
  await fixture.pass(5_000);
  fixture.putInSubnet("node1", "node2");
  fixture.setPods(1);
  await fixture.pass(40_000);
  expect([fixture.tests.at(-1), fixture.mostSynsWithin(30_000)]).toEqual(["node2", 1]);
});

test("a test that a user asks for doesn't wait for the cooldown", async () => {
  const fixture = withOnePod("open");
  await fixture.pass(5_000);
  fixture.patchStatus({ test: undefined });
  await fixture.pass(2_000);
  expect([fixture.result, fixture.syns.length]).toEqual(["Connected", 2]);
});

test.each([
  ["during a test", 1_200],
  ["after a failure", 10_000],
])("turned off %s, the test sends nothing and has no result until it's on", async (_when, ms) => {
  const fixture = withOnePod("closed");
  fixture.nextAnswers = ["filtered"];
  await fixture.pass(ms);
  const before = fixture.tests.length;
  fixture.annotate(false);
  await fixture.pass(3_000);
  expect(fixture.result).toBeUndefined();
  const { patches } = fixture;
  await fixture.pass(130_000);
  expect([fixture.tests.length, fixture.patches]).toEqual([before, patches]);
  fixture.annotate(true);
  await fixture.pass(5_000);
  expect(fixture.result).toBe("Refused");
});

test("speakers that start with the test turned off remove an earlier result", async () => {
  const fixture = withOnePod("closed");
  fixture.isTurnedOff = true;
  fixture.patchStatus({ test: { from: "node2", result: "Refused" } });
  await fixture.pass(3_000);
  expect([fixture.result, fixture.tests]).toEqual([undefined, []]);
});
