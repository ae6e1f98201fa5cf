/**
 * Tests conflict detection and the wait for kube-proxy, with a scripted election and a fake
 * network.
 */

import { describe, expect, test } from "vitest";
import { type IpFamily, parseIpAddress } from "../../lib/net/ip-address.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { ForwardingWait, MAX_FORWARDING_WAIT_MS } from "../both-threads/forwarding-wait.ts";
import type { PacketThreadMessage } from "../both-threads/table-queue.ts";
import type { ElectionInput, ElectionOutput } from "../election/election-protocol.ts";
import { type AddressBinding, decodeAddressBinding } from "../layer2/address-binding.ts";
import {
  ANNOUNCE_SCHEDULE_MS,
  ANNOUNCEMENT_LIMIT,
  gratuitousArp,
  unsolicitedAdvertisement,
} from "../layer2/announcer.ts";
import { answerSolicitation } from "../layer2/ndp-responder.ts";
import { encodeNeighborRequest, subnetsOf } from "../layer2/neighbor-frames.ts";
import { createProbeToken, decodeLeaderToken, encodeLeaderToken } from "../layer2/probe-token.ts";
import { answerArp, type ReceivingInterface } from "../layer2/responder.ts";
import { FakeInterfaceMonitor } from "../linux/network/interfaces-fake.ts";
import { FakePoller } from "../linux/poll-fake.ts";
import { type FakePacketSocket, FakePacketNetwork } from "../linux/sockets/packet-socket-fake.ts";
import { parseMacAddress } from "../wire/mac-address.ts";
import { FakeElectionIo, ScriptedElector } from "./election-fake.ts";
import { WATCH_AFTER_PROBE_MS } from "./layer2-driver.ts";
import { PacketCounters } from "./packet-counters.ts";
import { PacketLoop } from "./packet-loop.ts";

const MAC = parseMacAddress("02:00:00:00:00:0a");
const OTHER_MAC = parseMacAddress("02:00:00:00:00:0b");
const OTHER_LEADER = { isSynced: true, hasQuorum: false, mac: "02:00:00:00:00:07" };
const OTHER_TOKEN = createProbeToken(seededRandom(2));
const WAKE_FD = -800;
const API_SERVER = { address: "10.96.0.1", port: 443 };
const eth0 = {
  name: "eth0",
  index: 2,
  mac: MAC,
  usable: true,
  addresses: [
    { address: "192.0.2.9", prefixLength: 24 },
    { address: "fe80::9", prefixLength: 64 },
  ],
};
const FAMILIES = [
  { family: "IPv4", vip: "192.0.2.80", other: "192.0.2.1", announce: gratuitousArp },
  { family: "IPv6", vip: "fd00::80", other: "fd00::1", announce: unsolicitedAdvertisement },
] as const;

function leads(address: string, waitsForDataPlane = false): ElectionOutput {
  const interfaces = [eth0];
  return {
    kind: "leads",
    address,
    reason: "FirstInRank",
    interfaces,
    taken: true,
    sample: { protocol: "TCP", port: 80, clients: [] },
    waitsForDataPlane,
  };
}

function probe(address: string): ElectionOutput {
  return { kind: "probe", address, interfaces: [eth0] };
}

/** A packet loop, and one other host on its network. */
class LoopWithHost {
  now = 0;
  isForwarded = true;
  readonly elector = new ScriptedElector(() => {});
  readonly host: FakePacketSocket;
  readonly #family: IpFamily;
  readonly #messages: PacketThreadMessage[] = [];
  readonly #loop: PacketLoop;

  constructor(family: IpFamily) {
    const network = new FakePacketNetwork();
    const sockets: FakePacketSocket[] = [];
    const open = (_index: number, socketFamily: IpFamily): FakePacketSocket => {
      const socket = network.open(socketFamily);
      sockets.push(socket);
      return socket;
    };
    const isReadable = (fd: number): boolean =>
      fd === WAKE_FD || sockets.some((socket) => socket.fd === fd && socket.waiting > 0);
    const link = { ...eth0, up: true, carrier: true, broadcast: true, noArp: false };
    this.#family = family;
    this.host = network.open(family);
    this.#loop = new PacketLoop(
      { exclude: [], nodeAddress: "192.0.2.1" },
      {
        clock: { now: () => this.now, wallMs: () => this.now },
        random: seededRandom(1),
        poller: new FakePoller({ isReadable, onWait: () => {} }),
        interfaces: new FakeInterfaceMonitor([link]),
        wake: { fd: WAKE_FD, drain: () => {} },
        openSocket: open,
        openHostCheckSocket: open,
        receive: () => this.#messages.shift(),
        post: () => {},
        batchRead: () => {},
        beat: () => {},
        trimHeap: () => {},
        counters: new PacketCounters(),
        elector: this.elector,
        electionIo: new FakeElectionIo(),
        forwarding: new ForwardingWait({
          isForwarded: ({ address }) => this.isForwarded || address === API_SERVER.address,
        }),
      },
    );
  }

  /** Lets virtual time pass, and runs an iteration of the loop every 10 ms. */
  run(ms = 0): void {
    const end = this.now + ms;
    this.#loop.runIteration();
    while (this.now < end) {
      this.now += 10;
      this.#loop.runIteration();
    }
  }

  decide(outputs: readonly ElectionOutput[]): void {
    this.elector.script.set("timeout", outputs);
    this.elector.deadline = this.now;
    this.run();
  }

  tell(message: PacketThreadMessage): void {
    this.#messages.push(message);
    this.run();
  }

  /** Puts the VIP into the table, on a node that doesn't forward its traffic yet. */
  delayForwarding(): void {
    this.isForwarded = false;
    this.tell({ kind: "apiService", service: API_SERVER });
  }

  receive(frame: Uint8Array): void {
    this.host.send(frame);
    this.run();
  }

  /** The frames that the loop has sent since the last call. */
  sent(): Uint8Array[] {
    const buffer = new Uint8Array(200);
    return Array.from({ length: this.host.waiting }, () =>
      buffer.slice(0, this.host.receive(buffer)),
    );
  }

  bindings(): AddressBinding[] {
    return this.sent().flatMap((frame) => decodeAddressBinding(frame, this.#family) ?? []);
  }

  /** The other host's reply to a request. */
  replyTo(request: Uint8Array | undefined, tokenFor?: ReceivingInterface["tokenFor"]): Uint8Array {
    const respond = this.#family === "IPv4" ? answerArp : answerSolicitation;
    const receiver = {
      mac: OTHER_MAC,
      macFor: () => OTHER_MAC,
      tokenFor: tokenFor ?? (() => undefined),
    };
    const answer = respond(request ?? new Uint8Array(), receiver);
    if (answer.kind !== "frame") throw new Error(`no reply: ${answer.reason}`);
    return answer.bytes;
  }

  inputs(kind: ElectionInput["kind"]): ElectionInput[] {
    return this.elector.inputs.filter((input) => input.kind === kind);
  }
}

/** A request of the other host, which has the address `from`. */
function request(target: string, from: string, token?: Uint8Array): Uint8Array {
  const subnets = subnetsOf([{ address: from, prefixLength: 24 }]);
  const fields = { target: parseIpAddress(target), mac: OTHER_MAC, subnets, to: undefined, token };
  return encodeNeighborRequest(fields) ?? new Uint8Array();
}

describe.each(FAMILIES)("replies to $family probes", ({ family, vip, other }) => {
  test("only the inverted nonce marks a reply as a leader's", () => {
    const fixture = new LoopWithHost(family);
    fixture.decide([probe(vip)]);
    const [sent] = fixture.sent();
    fixture.receive(
      fixture.replyTo(sent, (_address, token) => encodeLeaderToken(token, OTHER_LEADER)),
    );
    fixture.receive(fixture.replyTo(sent, (_address, reflected) => reflected));
    fixture.receive(fixture.replyTo(sent));
    const reply = { kind: "reply", address: vip, mac: OTHER_MAC, interfaceIndex: eth0.index };
    expect(fixture.inputs("reply")).toMatchObject([
      { ...reply, leader: OTHER_LEADER },
      { ...reply, leader: undefined },
      { ...reply, leader: undefined },
    ]);
  });

  test("a reply counts only for a while after the probe", () => {
    const fixture = new LoopWithHost(family);
    fixture.decide([probe(vip)]);
    const [sent] = fixture.sent();
    fixture.run(WATCH_AFTER_PROBE_MS);
    fixture.receive(fixture.replyTo(sent));
    expect(fixture.inputs("reply")).toEqual([]);
  });

  test("the gateway is the owner of its address, and a proxy for others", () => {
    const fixture = new LoopWithHost(family);
    fixture.tell({ kind: "gateways", gateways: [{ address: other, interfaceName: "eth0" }] });
    fixture.run();
    fixture.receive(fixture.replyTo(fixture.sent()[0]));
    fixture.decide([probe(other), probe(vip)]);
    for (const sent of fixture.sent()) fixture.receive(fixture.replyTo(sent));
    expect(fixture.inputs("reply")).toMatchObject([
      { address: other, gateway: "owner" },
      { address: vip, gateway: "proxy" },
    ]);
  });
});

describe.each(FAMILIES)("the leader of an $family VIP", ({ family, vip, other, announce }) => {
  test("replies with its identity to probes, and without it to clients", () => {
    const fixture = new LoopWithHost(family);
    fixture.decide([leads(vip)]);
    fixture.sent();
    fixture.receive(request(vip, other, OTHER_TOKEN));
    fixture.receive(request(vip, other));
    const [toProbe, toClient] = fixture.bindings();
    expect(decodeLeaderToken(toProbe?.token, OTHER_TOKEN)).toEqual(fixture.elector.identity);
    expect(toClient).toMatchObject({ mac: MAC, isReply: true, token: undefined });
  });

  test("doesn't reply as a leader to its own probe from another interface", () => {
    const fixture = new LoopWithHost(family);
    fixture.decide([leads(vip)]);
    fixture.sent();
    fixture.receive(request(vip, other, createProbeToken(seededRandom(1))));
    expect(fixture.bindings()).toMatchObject([{ isReply: true, token: undefined }]);
  });

  test("returns the token also as a proxy responder", () => {
    const fixture = new LoopWithHost(family);
    fixture.elector.proxied.set(vip, OTHER_LEADER.mac);
    fixture.receive(request(vip, other, OTHER_TOKEN));
    expect(fixture.bindings()).toMatchObject([
      { mac: OTHER_LEADER.mac, isReply: true, token: expect.any(Uint8Array) },
    ]);
  });

  test("reports announcements of its VIP by other hosts, and no others", () => {
    const fixture = new LoopWithHost(family);
    fixture.decide([leads(vip)]);
    for (const step of [0, 1]) fixture.receive(announce(vip, OTHER_MAC, step));
    fixture.receive(announce(vip, MAC, 0));
    fixture.receive(announce(other, OTHER_MAC, 0));
    const announcement = { kind: "announcement", address: vip, mac: OTHER_MAC, interfaceIndex: 2 };
    expect(fixture.inputs("announcement")).toEqual([announcement, announcement]);
  });

  test("sends one announcement per refresh", () => {
    const fixture = new LoopWithHost(family);
    const refresh: ElectionOutput = { kind: "refresh", address: vip };
    fixture.decide([leads(vip)]);
    fixture.run(1_000);
    fixture.decide([refresh]);
    fixture.run(40_000);
    expect(fixture.bindings()).toHaveLength(ANNOUNCE_SCHEDULE_MS.length + 1);
    fixture.decide([refresh]);
    fixture.run(1_000);
    expect(fixture.bindings()).toMatchObject([{ address: vip, isAnnouncement: true }]);
  });

  test("answers only probes while it waits for the data plane", () => {
    const fixture = new LoopWithHost(family);
    fixture.delayForwarding();
    fixture.decide([leads(vip, true)]);
    fixture.receive(request(vip, other));
    expect(fixture.sent()).toEqual([]);
    fixture.receive(request(vip, other, OTHER_TOKEN));
    expect(fixture.bindings()).toMatchObject([{ isReply: true, token: expect.any(Uint8Array) }]);
  });
});

describe("the wait for the data plane", () => {
  const vip = "192.0.2.80";
  const forwarding = [{ kind: "forwarding", address: vip }];

  test.each<[string, (fixture: LoopWithHost) => void]>([
    [
      "the node forwards",
      (fixture) => {
        fixture.isForwarded = true;
        fixture.run(100);
      },
    ],
    ["its time is over", (fixture) => fixture.run(MAX_FORWARDING_WAIT_MS)],
  ])("ends with `forwarding` and an announcement when %s", (_name, end) => {
    const fixture = new LoopWithHost("IPv4");
    fixture.delayForwarding();
    fixture.decide([leads(vip, true)]);
    fixture.run(100);
    expect(fixture.inputs("forwarding")).toEqual([]);
    end(fixture);
    expect(fixture.inputs("forwarding")).toEqual(forwarding);
    expect(fixture.bindings()[0]).toMatchObject({ address: vip, isAnnouncement: true });
  });

  test("ends at once if there is nothing to wait for", () => {
    const fixture = new LoopWithHost("IPv4");
    fixture.decide([leads(vip, true)]);
    expect(fixture.inputs("forwarding")).toEqual(forwarding);
  });

  test("doesn't begin unless the election asks for it", () => {
    const fixture = new LoopWithHost("IPv4");
    fixture.delayForwarding();
    fixture.decide([leads(vip)]);
    expect(fixture.bindings()).toMatchObject([{ address: vip, isAnnouncement: true }]);
    expect(fixture.inputs("forwarding")).toEqual([]);
  });
});

test("an ARP request with the VIP as its sender is an announcement", () => {
  const fixture = new LoopWithHost("IPv4");
  fixture.decide([leads("192.0.2.80")]);
  fixture.receive(request("192.0.2.1", "192.0.2.80"));
  expect(fixture.inputs("announcement")).toMatchObject([{ address: "192.0.2.80", mac: OTHER_MAC }]);
});

function manyAddresses(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `10.0.${index >> 8}.${index & 0xff}`);
}

test("refreshes stay within the rate limit", () => {
  const fixture = new LoopWithHost("IPv4");
  const addresses = manyAddresses(50);
  fixture.decide(addresses.map((address) => leads(address)));
  fixture.run(40_000);
  fixture.sent();
  fixture.decide(addresses.map((address) => ({ kind: "refresh", address })));
  expect(fixture.sent()).toHaveLength(ANNOUNCEMENT_LIMIT.burst);
  fixture.run(1_000);
  expect(fixture.sent()).toHaveLength(addresses.length - ANNOUNCEMENT_LIMIT.burst);
});

test("any number of inputs can follow from one", () => {
  const fixture = new LoopWithHost("IPv4");
  const addresses = manyAddresses(12_000);
  fixture.decide(addresses.map((address) => leads(address, true)));
  expect(fixture.inputs("forwarding")).toHaveLength(addresses.length);
});
