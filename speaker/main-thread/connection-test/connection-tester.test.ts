import { expect, test } from "vitest";
import { KubeError } from "../../../lib/kube/client.ts";
import { FakeKubeClient } from "../../../lib/kube/fake/client-fake.ts";
import { Informer } from "../../../lib/kube/informer.ts";
import {
  type CustomResource,
  type EndpointSlice,
  serviceL2Statuses,
} from "../../../lib/kube/objects.ts";
import { formatIpAddress } from "../../../lib/net/ip-address.ts";
import { AddressTable } from "../../../lib/placement/address-table.ts";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../../lib/runtime/random-fake.ts";
import { infoOf, linkOf } from "../../election/context-fake.ts";
import { answerArp } from "../../layer2/responder.ts";
import { FakePacketNetwork } from "../../linux/sockets/packet-socket-fake.ts";
import type { PacketSocket } from "../../linux/sockets/packet-socket.ts";
import { type MacAddress, parseMacAddress } from "../../wire/mac-address.ts";
import { isArpFrame, SYN } from "../../wire/tcp-frame.ts";
import type { TestResult } from "./connection-test.ts";
import { ConnectionTester } from "./connection-tester.ts";
import { combineAddresses, combinePorts } from "./service-outcome.ts";

const namespace = "metallb-system";
const NODES = ["node1", "node2", "node3", "node4"];
const slice: EndpointSlice = {
  metadata: {
    namespace: "default",
    name: "web-1",
    labels: { "kubernetes.io/service-name": "web" },
  },
  addressType: "IPv4",
};

type PortState = "open" | "closed" | "filtered";

/** The TCP flags of the answer to a SYN: SYN and ACK, or RST and ACK. */
const ANSWERS = { open: 0x12, closed: 0x14 } as const;
/** Offsets in an Ethernet frame with an IPv4 header without options. */
const AT = { source: 26, target: 30, tcp: 34 } as const;

/** A socket on whose network node1 answers for 10.0.0.80. */
function leaderWith(ports: ReadonlyMap<number, PortState>): PacketSocket {
  const mac = parseMacAddress("02:00:00:00:00:01");
  const waiting: Uint8Array[] = [];
  return {
    ...new FakePacketNetwork().open(),
    send(frame) {
      if (isArpFrame(frame)) {
        const macFor = (address: string): MacAddress | undefined =>
          address === "10.0.0.80" ? mac : undefined;
        const reply = answerArp(frame, { mac, macFor, tokenFor: () => undefined });
        if (reply.kind === "frame") waiting.push(reply.bytes);
        return;
      }
      const sent = Buffer.from(frame);
      const state = ports.get(sent.readUInt16BE(AT.tcp + 2)) ?? "filtered";
      if (state === "filtered" || sent[AT.tcp + 13] !== SYN) return;
      const answer = Buffer.from(frame);
      sent.copy(answer, AT.source, AT.target, AT.tcp);
      sent.copy(answer, AT.target, AT.source, AT.target);
      sent.copy(answer, AT.tcp, AT.tcp + 2, AT.tcp + 4);
      sent.copy(answer, AT.tcp + 2, AT.tcp, AT.tcp + 2);
      answer.writeUInt32BE((sent.readUInt32BE(AT.tcp + 4) + 1) >>> 0, AT.tcp + 8);
      answer[AT.tcp + 13] = ANSWERS[state];
      waiting.push(answer);
    },
    receive(buffer) {
      const frame = waiting.shift();
      if (frame !== undefined) buffer.set(frame);
      return frame?.length;
    },
  };
}

/**
 * The connection testers of four nodes. node1 leads the Service default/web, but nothing answers on
 * the network until a test sets `ports`.
 */
class TesterFixture {
  readonly client = new FakeKubeClient();
  readonly clock = new FakeClock();
  /** The nodes that began a test, in order. */
  readonly tests: string[] = [];
  readonly testers: ConnectionTester[];
  /** The nodes that know that they are the leader. */
  leaders = ["node1"];
  /** If set, the leader answers, and the Service has these ports. */
  ports: Map<number, PortState> | undefined;

  constructor() {
    const { client, clock } = this;
    const table = new AddressTable();
    table.apply([
      [
        "default/web",
        {
          kind: "announce",
          addresses: ["10.0.0.80"],
          candidates: NODES.map((node) => ({ node, score: 0 })),
          sample: { protocol: "TCP", port: 80, clients: [] },
        },
      ],
    ]);
    this.testers = NODES.map((node, index) => {
      const common = {
        client,
        clock,
        random: seededRandom(index + 1),
        log: silentLogger,
        namespace,
      };
      const statuses: Informer<CustomResource> = new Informer({
        ...common,
        type: serviceL2Statuses,
        onChange: (change) => tester.statusChanged(change),
      });
      const tester = new ConnectionTester({
        ...common,
        node,
        table,
        leads: () => this.leaders.includes(node),
        podCountOf: () => 2,
        tcpPortsOf: () => [...(this.ports?.keys() ?? [80])],
        defaultGateways: () => [],
        openConnectionTestSockets: () => {
          this.tests.push(node);
          if (this.ports !== undefined) return [leaderWith(this.ports), leaderWith(this.ports)];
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
            addresses: [{ address: "10.0.0.2", prefixLength: 24 }],
          },
        ],
      });
      for (const other of NODES) {
        if (other !== node) {
          tester.onThreadMessage({
            kind: "member",
            node: other,
            state: "alive",
            before: undefined,
          });
        }
      }
      statuses.start();
      return tester;
    });
    const [serviceNamespace, serviceName] = ["default", "web"];
    const labels = {
      "metallb.io/service-name": serviceName,
      "metallb.io/service-namespace": serviceNamespace,
    };
    client.put(serviceL2Statuses, {
      metadata: { namespace, name: "l2-1", labels },
      status: { node: "node1", serviceName, serviceNamespace, mac: "02:00:00:00:00:01" },
    });
  }

  patchStatus(fields: object): void {
    const object = this.client.peekAll(serviceL2Statuses)[0] ?? expect.unreachable();
    this.client.put(serviceL2Statuses, {
      ...object,
      status: { ...Object(object.status), ...fields },
    });
  }

  /** Simulates a partition: node4 and the other nodes see each other in this state from now on. */
  isolateNode4(state: "down" | "away"): void {
    for (const [index, tester] of this.testers.entries()) {
      for (const node of NODES[index] === "node4" ? NODES.slice(0, 3) : ["node4"]) {
        tester.onThreadMessage({ kind: "member", node, state, before: "alive" });
      }
    }
  }

  /** Gives these nodes an address in the VIP's subnet, and all others one in another subnet. */
  putInSubnet(...inside: string[]): void {
    for (const [index, node] of NODES.entries()) {
      const interfaces = [linkOf("b", inside.includes(node) ? "10.0.0.2" : "192.0.2.2")];
      this.testers[index]?.onThreadMessage({ kind: "interfaces", interfaces });
      for (const other of this.testers.toSpliced(index, 1)) {
        other.onThreadMessage({ kind: "memberInfo", node, info: infoOf("b", interfaces) });
      }
    }
  }

  get patches(): number {
    return this.client.calls.filter(({ verb }) => verb === "patch").length;
  }

  async pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += 100) await this.clock.advance(100);
  }
}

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
  const setLeader = (state: "alive" | "down", before: "alive" | "down"): void => {
    for (const tester of fixture.testers.slice(1)) {
      tester.onThreadMessage({ kind: "member", node: "node1", state, before });
    }
  };
  setLeader("down", "alive");
  await fixture.pass(3_000);
  expect(fixture.tests).toEqual([]);
  setLeader("alive", "down");
  await fixture.pass(25_000);
  expect(fixture.patches).toBe(1);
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
  for (const tester of fixture.testers) {
    tester.endpointsChanged({ kind: "updated", object: slice, previous: slice });
  }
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
  while (fixture.tests.length < tests + 3) await fixture.pass(100);
  ports.set(80, "closed");
  await fixture.pass(60_000);
  expect(fixture.patches).toBe(before);
  ports.set(80, "filtered");
  await fixture.pass(60_000);
  expect(fixture.patches).toBe(before + 1);
});
