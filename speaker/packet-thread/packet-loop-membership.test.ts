import { beforeEach, describe, expect, test } from "vitest";
import { formatIpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import type { AddressRow } from "../../lib/placement/address-table.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import type { PacketThreadMessage } from "../both-threads/table-queue.ts";
import type { FromPacketThread } from "../both-threads/thread-protocol.ts";
import type { ElectionInput, ElectionOutput } from "../election/election-protocol.ts";
import { MAX_DEFERRAL_MS, PAUSE_MS } from "../election/timing.ts";
import { ANNOUNCE_SCHEDULE_MS } from "../layer2/announcer.ts";
import {
  ArpOperation,
  type ArpPacket,
  decodeArpPacket,
  encodeArpPacket,
} from "../layer2/arp-packet.ts";
import { MIN_GATEWAY_INTERVAL_MS } from "../layer2/connectivity-monitor.ts";
import { FakeInterfaceMonitor } from "../linux/network/interfaces-fake.ts";
import type { Link } from "../linux/network/interfaces.ts";
import { FakePoller } from "../linux/poll-fake.ts";
import { type FakePacketSocket, FakePacketNetwork } from "../linux/sockets/packet-socket-fake.ts";
import { BROADCAST_MAC, parseMacAddress, ZERO_MAC } from "../wire/mac-address.ts";
import { FakeElectionIo, ScriptedElector } from "./election-fake.ts";
import { PacketCounters } from "./packet-counters.ts";
import { PacketLoop, STOP_WITHIN_MS } from "./packet-loop.ts";

const MAC = parseMacAddress("02:00:00:00:00:0a");
const CLIENT_MAC = parseMacAddress("02:00:00:00:00:01");
const WAKE_FD = -800;
const PEERS_FD = -700;
const VIP = "192.0.2.80";
const PEER = { address: "192.0.2.2", port: 7946 };
const NODE_ADDRESS = { address: "192.0.2.9", prefixLength: 24 };
const link: Link = {
  index: 2,
  name: "eth0",
  up: true,
  carrier: true,
  broadcast: true,
  noArp: false,
  mac: MAC,
};
const eth0 = { name: "eth0", index: 2, mac: MAC, usable: true };
const row: AddressRow = {
  address: VIP,
  group: VIP,
  candidates: [{ node: "node1", score: 0 }],
};
const led: ElectionOutput = {
  kind: "leads",
  address: VIP,
  reason: "FirstInRank",
  interfaces: [eth0],
  taken: true,
  waitsForDataPlane: false,
};
const lost: ElectionOutput = { kind: "lost", address: VIP, reason: "HandedOver" };

let now: number;
/** How long the process is paused during the next wait. */
let sleepMs: number;
let story: string[];
let network: FakePacketNetwork;
let client: FakePacketSocket;
let sockets: FakePacketSocket[];
let poller: FakePoller;
let elector: ScriptedElector;
let electionIo: FakeElectionIo;
let messages: PacketThreadMessage[];
let posted: FromPacketThread[];
let counters: PacketCounters;
let loop: PacketLoop;
let interfaces: FakeInterfaceMonitor;

beforeEach(() => {
  now = 0;
  sleepMs = 0;
  story = [];
  messages = [];
  posted = [];
  sockets = [];
  network = new FakePacketNetwork();
  client = network.open();
  elector = new ScriptedElector((kind) => story.push(kind));
  electionIo = new FakeElectionIo({
    fd: PEERS_FD,
  });
  counters = new PacketCounters();
  interfaces = new FakeInterfaceMonitor([{ ...link, addresses: [NODE_ADDRESS] }]);
  poller = new FakePoller({
    isReadable(fd) {
      if (fd === WAKE_FD) return messages.length > 0;
      if (fd === PEERS_FD) return electionIo.waiting.length > 0;
      if (fd === interfaces.fd) return interfaces.hasChanges;
      return sockets.some((socket) => socket.fd === fd && socket.waiting > 0);
    },
    onWait: (timeoutMs) => {
      now += timeoutMs;
    },
  });
  poller.add(PEERS_FD);
  const wait = poller.wait.bind(poller);
  poller.wait = (timeoutMs) => {
    const before = now;
    const ready = wait(timeoutMs);
    if (sleepMs > 0) now = before + timeoutMs + sleepMs;
    sleepMs = 0;
    return ready;
  };
  loop = new PacketLoop(
    { exclude: [], nodeAddress: NODE_ADDRESS.address },
    {
      clock: { now: () => now, wallMs: () => 1_700_000_000_000 + now },
      poller,
      interfaces,
      random: seededRandom(1),
      wake: { fd: WAKE_FD, drain: () => {} },
      openSocket() {
        const socket = network.open();
        sockets.push(socket);
        return socket;
      },
      openHostCheckSocket: () => network.open(),
      receive: () => messages.shift(),
      post(message) {
        posted.push(message);
        story.push(`reported ${message.kind}`);
      },
      batchRead: () => {},
      beat: () => {},
      trimHeap: () => {},
      counters,
      elector,
      electionIo,
    },
  );
  loop.runIteration();
  story = [];
  posted.length = 0;
  elector.inputs.length = 0;
});

function datagram(): ElectionInput {
  return { kind: "datagram", from: PEER.address, bytes: Uint8Array.of(1) };
}

/** Makes the elector answer the next datagram with these outputs, and sends it a datagram. */
function conclude(...outputs: readonly ElectionOutput[]): boolean {
  elector.script.set("datagram", outputs);
  electionIo.waiting.push(datagram());
  return loop.runIteration();
}

function sendRequest(address = VIP): void {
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

function received(): ArpPacket[] {
  const buffer = new Uint8Array(100);
  const packets: ArpPacket[] = [];
  for (let length = client.receive(buffer); length !== undefined; length = client.receive(buffer)) {
    packets.push(decodeArpPacket(buffer.subarray(0, length)));
  }
  return packets;
}

/** Everything that was sent, as text: answers, announcements and probes. */
function sentFrames(): string[] {
  return received().map(({ operation, senderProtocolAddress, targetProtocolAddress }) => {
    const sender = formatIpAddress(senderProtocolAddress);
    const target = formatIpAddress(targetProtocolAddress);
    if (sender === target) return `announce ${sender}`;
    return operation === ArpOperation.reply ? `answer ${sender}` : `probe ${target}`;
  });
}

function batch(upsert: readonly AddressRow[], isLast = false): void {
  messages.push({ kind: "batch", upsert, remove: [], isLast });
}

const dropped = (): Readonly<Record<string, number>> => counters.collect().dropped;

describe("the loop with other speakers", () => {
  test("an iteration handles peers, then timeouts, then ARP, then the table", () => {
    conclude(led);
    sentFrames();
    story = [];
    sendRequest();
    electionIo.waiting.push(datagram());
    elector.deadline = now;
    messages.push({ kind: "synced", isSynced: true });
    loop.runIteration();
    // "frame" tells the election that another host was heard: the client that sent the request.
    expect(story).toEqual(["datagram", "timeout", "frame", "synced"]);
    expect(sentFrames()).toEqual(["answer 192.0.2.80"]);
  });

  test("a peer's message in the same iteration decides whether a request is answered", () => {
    conclude(led);
    sentFrames();
    sendRequest();
    conclude(lost);
    expect(sentFrames()).toEqual([]);
    expect(dropped()["notOwner"]).toBe(1);
  });

  test("an input that the sockets return at once reaches the elector in the same iteration", () => {
    electionIo.replies.set("probeKernel", [{ kind: "kernelAlive", address: PEER.address }]);
    conclude(
      { kind: "probeKernel", address: PEER.address },
      { kind: "datagram", to: PEER.address, bytes: Uint8Array.of(2) },
    );
    expect(electionIo.performed).toEqual(["probeKernel", "datagram"]);
    expect(story).toEqual(["datagram", "kernelAlive"]);
  });

  test("an endless loop between the sockets and the elector ends the thread", () => {
    elector.handle = () => [{ kind: "probeKernel", address: PEER.address }];
    electionIo.replies.set("probeKernel", [{ kind: "kernelAlive", address: PEER.address }]);
    electionIo.waiting.push(datagram());
    expect(() => loop.runIteration()).toThrow("endless loop");
  });

  test("the elector receives the list of peers and the freshness of the informers", () => {
    messages.push(
      { kind: "peers", peers: [{ node: "node2", address: PEER.address }] },
      { kind: "synced", isSynced: true },
    );
    loop.runIteration();
    expect(elector.inputs).toEqual([
      { kind: "peers", peers: [{ node: "node2", address: PEER.address }] },
      { kind: "synced", isSynced: true },
    ]);
  });

  test("reports the first complete table once, to the elector before the main thread", () => {
    batch([row]);
    batch([], true);
    batch([], true);
    loop.runIteration();
    expect(story).toEqual(["row", "ready", "reported tableApplied", "reported tableApplied"]);
  });

  test("reports of the election reach the main thread, and reasons are counted", () => {
    conclude(
      { kind: "member", node: "node2", state: "alive", before: undefined },
      { kind: "nodeDown", node: "node2", silentForMs: 210, isObserved: true },
      { kind: "unreadable", node: "node3" },
      { kind: "dropped", reason: "notAMember" },
      { kind: "dropped", reason: "notAMember" },
    );
    expect(posted).toEqual([
      { kind: "member", node: "node2", state: "alive", before: undefined },
      { kind: "nodeDown", node: "node2", silentForMs: 210, isObserved: true },
      { kind: "unreadable", node: "node3" },
    ]);
    expect(dropped()).toEqual({ notAMember: 2 });
  });

  test("a probe of a node goes to the sockets, and the gateway is probed too", () => {
    messages.push({
      kind: "gateways",
      gateways: [{ address: "192.0.2.254", interfaceName: "eth0" }],
    });
    loop.runIteration();
    loop.runIteration();
    now += MIN_GATEWAY_INTERVAL_MS;
    sentFrames();
    conclude(
      { kind: "probeKernel", address: PEER.address },
      { kind: "probeKernel", address: "192.0.2.3" },
    );
    expect(sentFrames()).toEqual(["probe 192.0.2.254"]);
    expect(electionIo.performed).toEqual(["probeKernel", "probeKernel"]);
  });

  test("while handing over it answers, and announces nothing more", () => {
    conclude(led, { kind: "handingOver", address: VIP, to: "node2" });
    expect(sentFrames()).toEqual(["announce 192.0.2.80"]);
    expect(posted.map(({ kind }) => kind)).toEqual(["leads", "handingOver"]);
    for (let iteration = 0; iteration < 200; iteration++) loop.runIteration();
    sendRequest();
    loop.runIteration();
    expect(sentFrames()).toEqual(["answer 192.0.2.80"]);
    conclude(lost);
    sendRequest();
    loop.runIteration();
    expect(sentFrames()).toEqual([]);
  });

  test("reannouncing restarts the schedule, but only for this node's addresses", () => {
    conclude(led);
    for (let iteration = 0; iteration < 100; iteration++) loop.runIteration();
    expect(sentFrames()).toHaveLength(ANNOUNCE_SCHEDULE_MS.length);
    conclude({ kind: "announce", address: VIP }, { kind: "announce", address: "192.0.2.81" });
    for (let iteration = 0; iteration < 100; iteration++) loop.runIteration();
    expect(sentFrames()).toEqual(Array.from(ANNOUNCE_SCHEDULE_MS, () => "announce 192.0.2.80"));
  });
});

test("the elector learns which interface has the node's address, also after a change", () => {
  const marks = (): unknown[] =>
    elector.inputs.flatMap((input) =>
      input.kind === "interfaces"
        ? input.interfaces.map(({ isNodeInterface }) => isNodeInterface)
        : [],
    );
  interfaces.set([link]);
  loop.runIteration();
  interfaces.set([{ ...link, addresses: [NODE_ADDRESS] }]);
  loop.runIteration();
  expect(marks()).toEqual([undefined, true]);
});

test("the gateway is probed on its interface, and the elector learns of the reply", () => {
  messages.push({
    kind: "gateways",
    gateways: [
      { address: "10.0.0.1", interfaceName: "wg0" },
      { address: "192.0.2.254", interfaceName: "eth0" },
    ],
  });
  loop.runIteration();
  loop.runIteration();
  expect(sentFrames()).toEqual(["probe 192.0.2.254"]);
  client.send(
    encodeArpPacket({
      ethernetDestination: MAC,
      ethernetSource: CLIENT_MAC,
      operation: ArpOperation.reply,
      senderHardwareAddress: CLIENT_MAC,
      senderProtocolAddress: parseIpAddress("192.0.2.254"),
      targetHardwareAddress: MAC,
      targetProtocolAddress: parseIpAddress(NODE_ADDRESS.address),
    }),
  );
  loop.runIteration();
  expect(elector.inputs).toEqual([{ kind: "frame" }]);
});

test.each([
  [1_000, false],
  [2_000, true],
])("at %i ARP frames per second, the elector learns of a storm: %s", (perSecond, isStorm) => {
  for (let at = 0; at < 1_000; at += 10) {
    now = at;
    for (let count = 0; count < perSecond / 100; count++) sendRequest("192.0.2.99");
    loop.runIteration();
  }
  expect(story.includes("storm")).toBe(isStorm);
});

describe("while datagrams wait", () => {
  beforeEach(() => {
    electionIo.flood = datagram();
    elector.deadline = now;
  });

  test("the election's timeout waits, and ARP requests get answers", () => {
    conclude(led);
    sentFrames();
    sendRequest();
    for (let iteration = 0; iteration < 5; iteration++) {
      now += 50;
      loop.runIteration();
    }
    expect(sentFrames()).toContain(`answer ${VIP}`);
    expect(story).not.toContain("timeout");

    electionIo.flood = undefined;
    loop.runIteration();
    expect(story.at(-1)).toBe("timeout");
  });

  /** Runs an iteration that starts `lateMs` late and defers the timeout, and then pauses. */
  function pauseWhileBehind(lateMs: number): void {
    now += lateMs;
    loop.runIteration();
    now += 5_000;
  }

  test.each([
    ["during the wait", () => (sleepMs = 5_000)],
    ["in Node's event loop", () => (now += 5_000)],
    ["right after a deferred timeout", () => pauseWhileBehind(0)],
    ["that follows a shorter one", () => pauseWhileBehind(PAUSE_MS)],
  ])("after a pause %s, a leader doesn't answer before it's deposed", (_where, pause) => {
    // The datagrams arrive during the pause.
    electionIo.flood = undefined;
    conclude(led);
    elector.script.delete("datagram");
    electionIo.flood = datagram();
    elector.deadline = now;
    pause();
    sentFrames();
    sendRequest();
    elector.script.set("timeout", [lost]);
    for (let iteration = 0; iteration < 3; iteration++) loop.runIteration();
    expect(story).not.toContain("reported lost");
    electionIo.flood = undefined;
    loop.runIteration();
    expect(story).toContain("reported lost");
    expect(sentFrames()).not.toContain(`answer ${VIP}`);
  });

  test("those that the election drops delay nothing", () => {
    elector.script.set("datagram", [{ kind: "dropped", reason: "otherKey" }]);
    loop.runIteration();
    expect(story).toEqual(["datagram", "timeout"]);
  });

  test("a speaker that stops hands its VIPs over without delay", () => {
    messages.push({ kind: "stop", handsOver: true });
    loop.runIteration();
    loop.runIteration();
    expect(story.at(-1)).toBe("timeout");
  });

  test("a flood delays a timeout only for a limited time", () => {
    loop.runIteration();
    now += MAX_DEFERRAL_MS - 1;
    loop.runIteration();
    expect(story).not.toContain("timeout");
    now += 1;
    loop.runIteration();
    expect(story.at(-1)).toBe("timeout");
  });

  test.each([PAUSE_MS, 5_000])("a speaker whose iterations all take %i ms still answers", (ms) => {
    conclude(led);
    sentFrames();
    sendRequest();
    const drain = electionIo.drain.bind(electionIo);
    electionIo.drain = () => {
      now += ms;
      return drain();
    };
    for (let iteration = 0; iteration <= MAX_DEFERRAL_MS / PAUSE_MS; iteration++) {
      loop.runIteration();
    }
    expect(sentFrames()).toContain(`answer ${VIP}`);
  });
});

describe("a speaker that is busy for a minute", () => {
  /**
   * Keeps the loop busy: calls `work` before each of 1,200 iterations, and each input of the
   * election takes 50 ms. Returns how much time has passed on the election's clock.
   */
  function beBusyWith(work: () => void): number {
    const handle = elector.handle.bind(elector);
    elector.handle = (input, at) => {
      now += 50;
      return handle(input, at);
    };
    for (let iteration = 0; iteration < 1_200; iteration++) {
      work();
      loop.runIteration();
    }
    return elector.lastInputAt;
  }

  test("with its own timeouts slows the election down, and warns once", () => {
    expect(beBusyWith(() => (elector.deadline = 0))).toBeLessThan(10_000);
    expect(posted).toMatchObject([{ kind: "warning", event: "overloaded" }]);
  });

  test("with a flood of replayed messages doesn't", () => {
    expect(beBusyWith(() => electionIo.waiting.push(datagram()))).toBeGreaterThan(59_000);
    expect(posted).toEqual([]);
  });
});

describe("after the process was paused", () => {
  test("the elector gets the messages that arrived meanwhile before its timeout", () => {
    electionIo.waiting.push(datagram(), datagram());
    elector.deadline = now + 10;
    sleepMs = 1_500;
    loop.runIteration();
    expect(story).toEqual(["datagram", "datagram", "timeout"]);
    expect(elector.lastInputAt, "the elector sees the pause").toBe(now);
  });

  test("after a pause within an iteration, it reads what it missed before it answers", () => {
    conclude(led);
    sentFrames();
    sendRequest();
    elector.script.set("datagram", [
      { kind: "datagram", to: PEER.address, bytes: Uint8Array.of(1) },
    ]);
    const perform = electionIo.perform.bind(electionIo);
    electionIo.perform = (output) => {
      now += 3_000;
      return perform(output);
    };
    electionIo.waiting.push(datagram());
    loop.runIteration();
    expect(sentFrames().filter((what) => what.startsWith("answer"))).toEqual([]);
    story = [];
    conclude(lost);
    expect(story.slice(0, 2)).toEqual(["datagram", "reported lost"]);
    expect(sentFrames().filter((what) => what.startsWith("answer"))).toEqual([]);
  });
});

describe("stopping", () => {
  const stop = (): boolean => {
    messages.push({ kind: "stop", handsOver: true });
    return loop.runIteration();
  };

  test("it keeps answering and receiving until the election has left", () => {
    conclude(led);
    expect(stop()).toBe(true);
    sentFrames();
    sendRequest();
    loop.runIteration();
    expect(sentFrames()).toContain("answer 192.0.2.80");
    expect(conclude(lost, { kind: "stopped" })).toBe(false);
    expect(posted.slice(-2)).toEqual([
      { kind: "lost", address: VIP, reason: "HandedOver" },
      { kind: "stopped" },
    ]);
    expect(electionIo.isOpen).toBe(false);
  });

  test("the sockets stay open until the last iteration ends", () => {
    stop();
    sendRequest();
    electionIo.waiting.push(datagram(), datagram());
    elector.script.set("datagram", [
      { kind: "stopped" },
      { kind: "datagram", to: PEER.address, bytes: Uint8Array.of(1) },
      { kind: "probeKernel", address: PEER.address },
    ]);
    now += 2_000;
    expect(loop.runIteration()).toBe(false);
    expect(electionIo.performed).toEqual(["datagram", "probeKernel"]);
    expect(posted.filter(({ kind }) => kind === "stopped")).toHaveLength(1);
  });

  test("it stops after a timeout if the election never finishes", () => {
    const begun = now;
    let iterations = 0;
    for (let goesOn = stop(); goesOn && iterations < 100; iterations++) {
      goesOn = loop.runIteration();
    }
    expect(now - begun).toBe(STOP_WITHIN_MS);
    expect(posted.at(-1)).toEqual({ kind: "stopped" });
  });
});
