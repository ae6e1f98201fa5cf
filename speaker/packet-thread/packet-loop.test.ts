import { beforeEach, describe, expect, test } from "vitest";
import { formatIpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import type { AddressRow } from "../../lib/placement/address-table.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import type { PacketThreadMessage } from "../both-threads/table-queue.ts";
import type { FromPacketThread } from "../both-threads/thread-protocol.ts";
import { ANNOUNCE_SCHEDULE_MS } from "../layer2/announcer.ts";
import {
  ArpOperation,
  type ArpPacket,
  decodeArpPacket,
  encodeArpPacket,
} from "../layer2/arp-packet.ts";
import { FakeInterfaceMonitor } from "../linux/network/interfaces-fake.ts";
import type { Link } from "../linux/network/interfaces.ts";
import { FakePoller } from "../linux/poll-fake.ts";
import { type FakePacketSocket, FakePacketNetwork } from "../linux/sockets/packet-socket-fake.ts";
import { SysError } from "../linux/sys-error.ts";
import { BROADCAST_MAC, parseMacAddress, ZERO_MAC } from "../wire/mac-address.ts";
import { EagerElector, FakeElectionIo } from "./election-fake.ts";
import { MAX_FRAMES_PER_SOCKET } from "./interface-sockets.ts";
import { PacketCounters } from "./packet-counters.ts";
import { PacketLoop, MAX_WAIT_MS, TRIM_AFTER_MS } from "./packet-loop.ts";

const MAC = parseMacAddress("02:00:00:00:00:0a");
const CLIENT_MAC = parseMacAddress("02:00:00:00:00:01");
const WAKE_FD = -800;
const eth0: Link = {
  index: 2,
  name: "eth0",
  up: true,
  carrier: true,
  broadcast: true,
  noArp: false,
  mac: MAC,
};

function row(address: string, change: Partial<AddressRow> = {}): AddressRow {
  return {
    address,
    group: address,
    candidates: [{ node: "node1", score: 0 }],
    ...change,
  };
}

let now: number;
/** The milliseconds that pass each time the clock is read. With 0, work takes no time. */
let clockStep: number;
let network: FakePacketNetwork;
let client: FakePacketSocket;
let opened: Map<number, FakePacketSocket>;
let openError: SysError | undefined;
let interfaces: FakeInterfaceMonitor;
let poller: FakePoller;
let messages: PacketThreadMessage[];
let posted: FromPacketThread[];
let batchesTaken: number;
let beats: number;
let trims: number;

function start(elector = new EagerElector("node1")): PacketLoop {
  return new PacketLoop(
    { exclude: [/^docker/], nodeAddress: "192.0.2.1" },
    {
      clock: {
        now() {
          now += clockStep;
          return now;
        },
        wallMs: () => 1_700_000_000_000 + now,
      },
      poller,
      interfaces,
      random: seededRandom(1),
      wake: { fd: WAKE_FD, drain: () => {} },
      openSocket: (index) => {
        if (openError !== undefined) throw openError;
        const socket = network.open();
        opened.set(index, socket);
        return socket;
      },
      openHostCheckSocket: () => network.open(),
      receive: () => messages.shift(),
      post: (message) => posted.push(message),
      batchRead: () => {
        batchesTaken += 1;
      },
      beat: () => {
        beats += 1;
      },
      trimHeap: () => {
        trims += 1;
      },
      counters: new PacketCounters(),
      elector,
      electionIo: new FakeElectionIo(),
    },
  );
}

beforeEach(() => {
  now = 0;
  clockStep = 0;
  network = new FakePacketNetwork();
  client = network.open();
  opened = new Map();
  openError = undefined;
  interfaces = new FakeInterfaceMonitor([eth0]);
  messages = [];
  posted = [];
  batchesTaken = 0;
  beats = 0;
  trims = 0;
  poller = new FakePoller({
    isReadable(fd) {
      if (fd === WAKE_FD) return messages.length > 0;
      if (fd === interfaces.fd) return interfaces.hasChanges;
      return [...opened.values()].some((socket) => socket.fd === fd && socket.waiting > 0);
    },
    onWait: (timeoutMs) => {
      now += timeoutMs;
    },
  });
});

function batch(
  upsert: readonly AddressRow[],
  remove: readonly string[] = [],
  isLast = false,
): void {
  messages.push({ kind: "batch", upsert, remove, isLast });
}

function runIterations(loop: PacketLoop, count = 3): void {
  for (let iteration = 0; iteration < count; iteration++) loop.runIteration();
}

function received(): ArpPacket[] {
  const buffer = new Uint8Array(100);
  const packets: ArpPacket[] = [];
  for (let length = client.receive(buffer); length !== undefined; length = client.receive(buffer)) {
    packets.push(decodeArpPacket(buffer.subarray(0, length)));
  }
  return packets;
}

function sendRequest(address: string): void {
  client.send(
    encodeArpPacket({
      ethernetDestination: BROADCAST_MAC,
      ethernetSource: CLIENT_MAC,
      operation: ArpOperation.request,
      senderHardwareAddress: CLIENT_MAC,
      senderProtocolAddress: parseIpAddress("192.0.2.1"),
      targetHardwareAddress: ZERO_MAC,
      targetProtocolAddress: parseIpAddress(address),
    }),
  );
}

function replies(): string[] {
  return received()
    .filter(({ operation }) => operation === ArpOperation.reply)
    .map(({ senderProtocolAddress }) => formatIpAddress(senderProtocolAddress));
}

function kinds(): string[] {
  return posted.map(({ kind }) => kind);
}

function counters(loop: PacketLoop): Extract<FromPacketThread, { kind: "counters" }> {
  messages.push({ kind: "collect" });
  runIterations(loop, 2);
  const message = posted.findLast(({ kind }) => kind === "counters");
  if (message?.kind !== "counters") throw new Error("no counters");
  return message;
}

describe("loop", () => {
  test("reports the beginning and the end of an election once", () => {
    const elector = new EagerElector("node1");
    const loop = start(elector);
    for (const isElecting of [false, true, false]) {
      elector.isElecting = isElecting;
      runIterations(loop);
    }
    expect(posted.slice(1)).toEqual([
      { kind: "electing", isElecting: true },
      { kind: "electing", isElecting: false },
    ]);
  });

  test("reports its interfaces first, and reads a table that was queued before its start", () => {
    batch([row("192.0.2.80")], [], true);
    const loop = start();
    loop.runIteration();
    expect(kinds()).toEqual(["started", "leads", "tableApplied"]);
    expect(posted[1]).toMatchObject({
      address: "192.0.2.80",
      reason: "FirstInRank",
      sinceUnixMs: 1_700_000_000_000,
      interfaces: [{ name: "eth0" }],
    });
    expect(batchesTaken).toBe(1);
    expect(received()).toHaveLength(1);
  });

  test("waits no longer than the heartbeat allows, or the next deadline", () => {
    const loop = start();
    runIterations(loop);
    expect(poller.waits).toEqual([0, MAX_WAIT_MS, MAX_WAIT_MS]);
    expect(beats).toBe(3);
    batch([row("192.0.2.80")]);
    runIterations(loop, 1);
    now += 30;
    runIterations(loop, 1);
    expect(poller.waits.at(-1)).toBe((ANNOUNCE_SCHEDULE_MS[1] ?? 0) - 30);
  });

  test("frees memory once after each burst of changes, when it is idle", () => {
    const loop = start();
    batch([row("192.0.2.80")], [], true);
    runIterations(loop, 2);
    now += TRIM_AFTER_MS - 1000;
    runIterations(loop, 1);
    expect(trims).toBe(0);
    now += 2000;
    runIterations(loop, 5);
    expect(trims).toBe(1);
    batch([row("192.0.2.81")], [], true);
    now += TRIM_AFTER_MS;
    runIterations(loop, 1);
    expect(trims).toBe(1);
    now += 2 * TRIM_AFTER_MS;
    runIterations(loop, 2);
    expect(trims).toBe(2);
  });

  test("answers for what it leads and counts", () => {
    batch([row("192.0.2.80"), row("192.0.2.81", { candidates: [{ node: "node2", score: 0 }] })]);
    const loop = start();
    runIterations(loop, 1);
    for (const address of ["192.0.2.80", "192.0.2.81", "192.0.2.80"]) sendRequest(address);
    runIterations(loop, 1);
    expect(replies()).toEqual(["192.0.2.80", "192.0.2.80"]);
    expect(counters(loop)).toMatchObject({
      addresses: [{ address: "192.0.2.80", requestsReceived: 2, responsesSent: 2 }],
      dropped: { notOwner: 1 },
    });
  });

  test("packets come between the rows of a long table", () => {
    batch([row("192.0.2.80")]);
    batch(
      Array.from({ length: 100 }, (_, index) => row(`10.0.0.${index}`)),
      [],
      true,
    );
    clockStep = 0.3;
    const loop = start();
    loop.runIteration();
    expect(posted.some(({ kind }) => kind === "tableApplied")).toBe(false);
    sendRequest("192.0.2.80");
    loop.runIteration();
    expect(replies()).toEqual(["192.0.2.80"]);
    expect(posted.some(({ kind }) => kind === "tableApplied")).toBe(false);
    runIterations(loop, 100);
    expect(posted.filter(({ kind }) => kind === "leads")).toHaveLength(101);
    expect(posted.some(({ kind }) => kind === "tableApplied")).toBe(true);
  });

  test("a flood on one socket doesn't starve the others", () => {
    const loop = start();
    runIterations(loop, 1);
    for (let count = 0; count < MAX_FRAMES_PER_SOCKET + 10; count++) sendRequest("192.0.2.99");
    loop.runIteration();
    expect(opened.get(2)?.waiting).toBe(10);
  });

  test("floods of frames or netlink events don't starve the table, heartbeat, or ARP", () => {
    batch([row("192.0.2.80")]);
    const loop = start();
    runIterations(loop, 1);
    batch(
      Array.from({ length: 100 }, (_, index) => row(`10.0.0.${index}`)),
      [],
      true,
    );
    beats = 0;
    for (let iteration = 0; iteration < 40; iteration++) {
      for (let count = 0; count < MAX_FRAMES_PER_SOCKET; count++) {
        sendRequest(count === 0 ? "192.0.2.80" : "192.0.2.99");
      }
      interfaces.set([eth0, { ...eth0, index: 50 + iteration, name: `docker${iteration}` }]);
      clockStep = 0.1;
      loop.runIteration();
      expect(replies()).toContain("192.0.2.80");
    }
    expect(beats).toBe(40);
    expect(posted).toContainEqual({ kind: "tableApplied" });
  });

  test("reopens a socket if its device is gone without a netlink event", () => {
    batch([row("192.0.2.80")]);
    const loop = start();
    runIterations(loop, 10);
    received();
    const dead = opened.get(2);
    if (dead === undefined) throw new Error("no socket");
    dead.receive = () => {
      throw new SysError({ code: "ENETDOWN", syscall: "recv" });
    };
    sendRequest("192.0.2.80");
    runIterations(loop, 4);
    expect(opened.get(2)).not.toBe(dead);
    expect(poller.descriptors.has(dead.fd)).toBe(false);
    sendRequest("192.0.2.80");
    loop.runIteration();
    expect(replies()).toEqual(["192.0.2.80"]);
  });

  test("an excluded interface has no socket, and an address that wants it is blocked", () => {
    interfaces = new FakeInterfaceMonitor([eth0, { ...eth0, index: 3, name: "docker0" }]);
    const candidates = [{ node: "node1", score: 0, interfaces: ["docker0"] }];
    batch([row("192.0.2.80", { candidates })]);
    const loop = start();
    loop.runIteration();
    expect([...opened.keys()]).toEqual([2]);
    expect(posted[1]).toEqual({ kind: "blocked", address: "192.0.2.80", wanted: ["docker0"] });
  });

  test("addresses leave with their interface, and are announced when it returns", () => {
    batch([row("192.0.2.80")]);
    const loop = start();
    runIterations(loop, 1);
    received();
    posted = [];
    interfaces.set([{ ...eth0, carrier: false }]);
    loop.runIteration();
    expect(kinds()).toEqual(["interfaces", "lost", "blocked"]);
    expect(poller.descriptors.has(opened.get(2)?.fd ?? 0)).toBe(false);
    sendRequest("192.0.2.80");
    loop.runIteration();
    expect(replies()).toEqual([]);
    posted = [];
    interfaces.set([eth0]);
    loop.runIteration();
    expect(kinds()).toEqual(["interfaces", "leads"]);
    expect(received()).toHaveLength(1);
  });

  test("a new MAC is announced", () => {
    batch([row("192.0.2.80")]);
    const loop = start();
    runIterations(loop, 3);
    received();
    const other = parseMacAddress("02:00:00:00:00:bb");
    interfaces.set([{ ...eth0, mac: other }]);
    loop.runIteration();
    expect(received().map(({ senderHardwareAddress }) => senderHardwareAddress)).toEqual([other]);
    expect(posted.at(-1)).toMatchObject({ kind: "leads", reason: "InterfacesChanged" });
    sendRequest("192.0.2.80");
    loop.runIteration();
    expect(received().at(-1)).toMatchObject({
      operation: ArpOperation.reply,
      senderHardwareAddress: other,
    });
  });

  test("an interface that goes while its socket is being opened counts as down", () => {
    openError = new SysError({ code: "ENODEV", syscall: "bind" });
    start();
    expect(posted).toMatchObject([
      { kind: "started", interfaces: [{ name: "eth0", usable: false, reason: "down" }] },
    ]);
  });

  test("ends without the permission to open sockets", () => {
    openError = new SysError({ code: "EPERM", syscall: "socket" });
    expect(start).toThrow(/a socket on eth0 .*EPERM.* Check that/);
  });

  test("a send that fails because the link went down is counted, not fatal", () => {
    batch([row("192.0.2.80")]);
    const loop = start();
    runIterations(loop, 1);
    const socket = opened.get(2);
    if (socket === undefined) throw new Error("no socket");
    network.setDown(socket, true);
    sendRequest("192.0.2.80");
    loop.runIteration();
    expect(counters(loop)).toMatchObject({
      addresses: [{ responsesSent: 0, requestsReceived: 1 }],
      dropped: { sendInterfaceDown: 1 },
    });
  });

  test("a send that the OS refuses is counted, and warned of once", () => {
    batch([row("192.0.2.80")]);
    const loop = start();
    runIterations(loop, 1);
    const socket = opened.get(2);
    if (socket === undefined) throw new Error("no socket");
    socket.send = () => {
      throw new SysError({ code: "EPERM", syscall: "send" });
    };
    sendRequest("192.0.2.80");
    sendRequest("192.0.2.80");
    loop.runIteration();
    expect(posted.filter(({ kind }) => kind === "warning")).toEqual([
      { kind: "warning", event: "sendFailed", fields: { code: "EPERM", syscall: "send" } },
    ]);
    expect(counters(loop)).toMatchObject({ dropped: { sendFailed: 2 } });
  });

  test("an invalid descriptor is a bug, and ends the thread", () => {
    batch([row("192.0.2.80")]);
    const loop = start();
    runIterations(loop, 1);
    opened.get(2)?.close();
    expect(() => runIterations(loop, 5)).toThrow("EBADF");
  });

  test("removing a row withdraws its address and deletes its counters", () => {
    batch([row("192.0.2.80")]);
    const loop = start();
    runIterations(loop, 1);
    batch([], ["192.0.2.80"], true);
    runIterations(loop, 1);
    expect(posted.slice(-2)).toEqual([
      { kind: "lost", address: "192.0.2.80", reason: "Removed" },
      { kind: "tableApplied" },
    ]);
    expect(counters(loop).addresses).toEqual([]);
  });

  test("gives up everything when it must stop", () => {
    batch([row("192.0.2.80")]);
    messages.push({ kind: "stop", handsOver: true });
    const loop = start();
    expect(loop.runIteration()).toBe(false);
    expect(posted.slice(-2)).toEqual([
      { kind: "lost", address: "192.0.2.80", reason: "Stopping" },
      { kind: "stopped" },
    ]);
    expect([...poller.descriptors].toSorted()).toEqual([WAKE_FD, interfaces.fd]);
  });
});
