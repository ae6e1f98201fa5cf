import { beforeEach, expect, test } from "vitest";
import { formatIpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import type { AddressRow } from "../../lib/placement/address-table.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import type { PacketThreadMessage } from "../both-threads/table-queue.ts";
import type { FromPacketThread } from "../both-threads/thread-protocol.ts";
import {
  decodeNeighborMessage,
  encodeNeighborMessage,
  type NeighborMessage,
} from "../layer2/ndp-packet.ts";
import { FakeInterfaceMonitor } from "../linux/network/interfaces-fake.ts";
import type { Link } from "../linux/network/interfaces.ts";
import { FakePoller } from "../linux/poll-fake.ts";
import { type FakePacketSocket, FakePacketNetwork } from "../linux/sockets/packet-socket-fake.ts";
import { SysError } from "../linux/sys-error.ts";
import { ALL_NODES, multicastMac, solicitedNodeGroup } from "../wire/ipv6-multicast.ts";
import { parseMacAddress } from "../wire/mac-address.ts";
import { EagerElector, FakeElectionIo } from "./election-fake.ts";
import { PacketCounters } from "./packet-counters.ts";
import { PacketLoop } from "./packet-loop.ts";

const MAC = parseMacAddress("02:00:00:00:00:0a");
const CLIENT_MAC = parseMacAddress("02:00:00:00:00:01");
const VIP = "fd00::80";
const WAKE_FD = -800;
const withoutIpv6: Link = {
  index: 2,
  name: "eth0",
  up: true,
  carrier: true,
  broadcast: true,
  noArp: false,
  mac: MAC,
};
const eth0: Link = { ...withoutIpv6, addresses: [{ address: "fe80::a", prefixLength: 64 }] };
const row: AddressRow = {
  address: VIP,
  group: VIP,
  candidates: [{ node: "node1", score: 0 }],
};

let now: number;
let network: FakePacketNetwork;
let client: FakePacketSocket;
let sockets: Map<string, FakePacketSocket>;
let openError: SysError | undefined;
let interfaces: FakeInterfaceMonitor;
let poller: FakePoller;
let messages: PacketThreadMessage[];
let posted: FromPacketThread[];

function start(link: Link): PacketLoop {
  interfaces = new FakeInterfaceMonitor([link]);
  messages.push({ kind: "batch", upsert: [row], remove: [], isLast: false });
  return new PacketLoop(
    { exclude: [], nodeAddress: "192.0.2.1" },
    {
      clock: { now: () => now, wallMs: () => now },
      poller,
      interfaces,
      random: seededRandom(1),
      wake: { fd: WAKE_FD, drain: () => {} },
      openSocket: (_index, family) => {
        if (family === "IPv6" && openError !== undefined) throw openError;
        const socket = network.open(family);
        sockets.set(family, socket);
        return socket;
      },
      openHostCheckSocket: () => network.open(),
      receive: () => messages.shift(),
      post: (message) => posted.push(message),
      batchRead: () => {},
      beat: () => {},
      trimHeap: () => {},
      counters: new PacketCounters(),
      elector: new EagerElector("node1"),
      electionIo: new FakeElectionIo(),
    },
  );
}

beforeEach(() => {
  now = 0;
  network = new FakePacketNetwork();
  client = network.open("IPv6");
  sockets = new Map();
  openError = undefined;
  messages = [];
  posted = [];
  poller = new FakePoller({
    isReadable(fd) {
      if (fd === WAKE_FD) return messages.length > 0;
      if (fd === interfaces.fd) return interfaces.hasChanges;
      return [...sockets.values()].some((socket) => socket.fd === fd && socket.waiting > 0);
    },
    onWait: (timeoutMs) => {
      now += timeoutMs;
    },
  });
});

function runIterations(loop: PacketLoop, count = 3): void {
  for (let iteration = 0; iteration < count; iteration++) loop.runIteration();
}

function received(): NeighborMessage[] {
  const buffer = new Uint8Array(200);
  const all: NeighborMessage[] = [];
  for (let length = client.receive(buffer); length !== undefined; length = client.receive(buffer)) {
    all.push(decodeNeighborMessage(buffer.subarray(0, length)));
  }
  return all;
}

function sendRequest(address = VIP): void {
  const group = solicitedNodeGroup(parseIpAddress(address));
  client.send(
    encodeNeighborMessage({
      kind: "solicitation",
      ethernetDestination: multicastMac(group),
      ethernetSource: CLIENT_MAC,
      source: parseIpAddress("fd00::1"),
      destination: group,
      target: parseIpAddress(address),
      linkLayerAddress: CLIENT_MAC,
    }),
  );
}

/**
 * Describes each received advertisement as text: its target, its Solicited flag, and its
 * destination.
 */
function advertisements(): string[] {
  return received().map((message) => {
    const isSolicited = message.kind === "advertisement" && message.solicited;
    const subject = `${message.kind} ${formatIpAddress(message.target)}`;
    const flag = isSolicited ? "solicited" : "unsolicited";
    return `${subject} ${flag} to ${message.ethernetDestination}`;
  });
}

const UNSOLICITED = `advertisement ${VIP} unsolicited to ${multicastMac(ALL_NODES)}`;
const ANSWER = `advertisement ${VIP} solicited to ${CLIENT_MAC}`;

function counters(loop: PacketLoop): Extract<FromPacketThread, { kind: "counters" }> {
  messages.push({ kind: "collect" });
  runIterations(loop, 2);
  const message = posted.findLast(({ kind }) => kind === "counters");
  if (message?.kind !== "counters") throw new Error("no counters");
  return message;
}

test("sends unsolicited advertisements on schedule, answers, and counts both", () => {
  const loop = start(eth0);
  runIterations(loop, 1);
  expect(posted.filter(({ kind }) => kind === "warning")).toEqual([]);
  expect(advertisements()).toEqual([UNSOLICITED]);
  runIterations(loop, 3);
  expect(now).toBe(1000);
  expect(advertisements()).toEqual([UNSOLICITED, UNSOLICITED]);
  sendRequest();
  sendRequest("fd00::81");
  runIterations(loop, 1);
  expect(advertisements()).toEqual([ANSWER]);
  expect(counters(loop)).toMatchObject({
    addresses: [{ address: VIP, requestsReceived: 1, responsesSent: 1, gratuitousSent: 3 }],
    dropped: { notOwner: 1 },
  });
});

test("an interface starts NDP and announces only when it gets an IPv6 address", () => {
  const loop = start(withoutIpv6);
  runIterations(loop, 5);
  expect(posted.filter(({ kind }) => kind === "warning")).toMatchObject([
    { event: "ipv6NotAnnounced", fields: { address: VIP } },
  ]);
  expect([...sockets.keys()]).toEqual(["IPv4"]);
  expect(advertisements()).toEqual([]);
  interfaces.set([eth0]);
  runIterations(loop, 1);
  expect([...sockets.keys()]).toEqual(["IPv4", "IPv6"]);
  expect(advertisements()).toEqual([UNSOLICITED]);
  sendRequest();
  runIterations(loop, 1);
  expect(advertisements()).toContain(ANSWER);
  interfaces.set([withoutIpv6]);
  runIterations(loop, 1);
  received();
  sendRequest();
  runIterations(loop, 10);
  expect(advertisements()).toEqual([]);
  expect(poller.descriptors.has(sockets.get("IPv6")?.fd ?? 0)).toBe(false);
});

test("an interface that loses IPv6 while its socket opens counts as IPv4 only", () => {
  openError = new SysError({ code: "ENODEV", syscall: "bind" });
  const loop = start(eth0);
  runIterations(loop, 2);
  expect(posted[0]).toMatchObject({
    kind: "started",
    interfaces: [{ name: "eth0", usable: true }],
  });
  expect(posted[0]?.kind === "started" && posted[0].interfaces[0]?.hasIpv6).toBeUndefined();
  expect(advertisements()).toEqual([]);
});

test("a new MAC of the interface is announced", () => {
  const loop = start(eth0);
  runIterations(loop, 10);
  received();
  const other = parseMacAddress("02:00:00:00:00:bb");
  interfaces.set([{ ...eth0, mac: other }]);
  runIterations(loop, 1);
  expect(received()).toMatchObject([{ ethernetSource: other, linkLayerAddress: other }]);
});

test("addresses leave with their interface, and are announced when it returns", () => {
  const loop = start(eth0);
  runIterations(loop, 10);
  received();
  interfaces.set([{ ...withoutIpv6, carrier: false }]);
  runIterations(loop, 1);
  sendRequest();
  runIterations(loop, 1);
  expect(advertisements()).toEqual([]);
  interfaces.set([eth0]);
  runIterations(loop, 1);
  expect(advertisements()).toEqual([UNSOLICITED]);
});

test("removing a row withdraws its address", () => {
  const loop = start(eth0);
  runIterations(loop, 10);
  received();
  messages.push({ kind: "batch", upsert: [], remove: [VIP], isLast: false });
  runIterations(loop, 2);
  sendRequest();
  runIterations(loop, 5);
  expect(advertisements()).toEqual([]);
});
