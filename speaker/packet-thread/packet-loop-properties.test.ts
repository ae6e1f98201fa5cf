/**
 * Random decisions of the elector and random requests. Whatever happens, this node sends packets
 * only about the addresses that it leads.
 */

import fc from "fast-check";
import { expect, test } from "vitest";
import { formatIpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import type { ElectionOutput } from "../election/election-protocol.ts";
import { ArpOperation, decodeArpPacket, encodeArpPacket } from "../layer2/arp-packet.ts";
import { decodeNeighborMessage, encodeNeighborMessage } from "../layer2/ndp-packet.ts";
import { FakeInterfaceMonitor } from "../linux/network/interfaces-fake.ts";
import { FakePoller } from "../linux/poll-fake.ts";
import { type FakePacketSocket, FakePacketNetwork } from "../linux/sockets/packet-socket-fake.ts";
import { multicastMac, solicitedNodeGroup } from "../wire/ipv6-multicast.ts";
import { BROADCAST_MAC, parseMacAddress, ZERO_MAC } from "../wire/mac-address.ts";
import { FakeElectionIo, ScriptedElector } from "./election-fake.ts";
import { PacketCounters } from "./packet-counters.ts";
import { PacketLoop, MAX_WAIT_MS } from "./packet-loop.ts";

const MAC = parseMacAddress("02:00:00:00:00:0a");
const CLIENT_MAC = parseMacAddress("02:00:00:00:00:01");
const PEERS_FD = -700;
const ADDRESSES = ["192.0.2.80", "192.0.2.81", "fd00::80", "fd00:1::80"];

/** A decision of the leader election about one VIP. */
type Decision = {
  readonly kind: "own" | "lose" | "handOver" | "announceAgain" | "refresh";
  readonly address: string;
};
/** A decision, a request from the network, or time that passes. */
type Step =
  | Decision
  | { readonly kind: "ask"; readonly address: string }
  | { readonly kind: "sleep"; readonly ms: number };

const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({
    kind: fc.constantFrom("own", "lose", "handOver", "announceAgain", "refresh"),
    address: fc.constantFrom(...ADDRESSES),
  }),
  fc.record({ kind: fc.constant("ask"), address: fc.constantFrom(...ADDRESSES) }),
  fc.record({ kind: fc.constant("sleep"), ms: fc.constantFrom(10, 70, 400, 1_500, 70_000) }),
);

class LoopFixture {
  now = 0;
  readonly led = new Set<string>();
  /** The VIPs that this node still leads, but is handing over. */
  readonly leaving = new Set<string>();
  readonly #network = new FakePacketNetwork();
  readonly #client = this.#network.open();
  readonly #ipv6Client = this.#network.open("IPv6");
  readonly #sockets: FakePacketSocket[] = [];
  readonly #elector = new ScriptedElector(() => {});
  readonly #electionIo = new FakeElectionIo({ fd: PEERS_FD });
  readonly #poller = new FakePoller({
    isReadable: (fd) =>
      fd === PEERS_FD
        ? this.#electionIo.waiting.length > 0
        : this.#sockets.some((socket) => socket.fd === fd && socket.waiting > 0),
    onWait: (timeoutMs) => (this.now += timeoutMs),
  });
  readonly #loop: PacketLoop;

  constructor() {
    this.#poller.add(PEERS_FD);
    this.#loop = new PacketLoop(
      { exclude: [], nodeAddress: "192.0.2.1" },
      {
        clock: { now: () => this.now, wallMs: () => this.now },
        poller: this.#poller,
        interfaces: new FakeInterfaceMonitor([
          {
            index: 2,
            name: "eth0",
            up: true,
            carrier: true,
            broadcast: true,
            noArp: false,
            mac: MAC,
            addresses: [{ address: "fe80::a", prefixLength: 64 }],
          },
        ]),
        random: seededRandom(1),
        wake: { fd: -800, drain: () => {} },
        openSocket: (_index, family) => {
          const socket = this.#network.open(family);
          this.#sockets.push(socket);
          return socket;
        },
        openHostCheckSocket: () => this.#network.open(),
        receive: () => undefined,
        post: () => {},
        batchRead: () => {},
        beat: () => {},
        trimHeap: () => {},
        counters: new PacketCounters(),
        elector: this.#elector,
        electionIo: this.#electionIo,
      },
    );
  }

  /**
   * Runs a step and one or two iterations of the loop. Checks each sent frame against the elector's
   * decisions.
   */
  perform(taken: Step): void {
    if (taken.kind === "sleep") this.now += taken.ms;
    else if (taken.kind === "ask") this.#ask(taken.address);
    else this.#decide(taken);
    const isAnswerDue = taken.kind === "ask" && this.led.has(taken.address);
    this.#loop.runIteration();
    const answered = this.#check();
    expect(answered).toEqual(isAnswerDue ? [taken.address] : []);
    this.#loop.runIteration();
    expect(this.#check()).toEqual([]);
    expect(
      this.#poller.waits.every((ms) => Number.isInteger(ms) && ms >= 0 && ms <= MAX_WAIT_MS),
    ).toBe(true);
  }

  #decide(taken: Decision): void {
    this.#elector.script.set(
      "datagram",
      [this.#outputFor(taken)].filter((output) => output !== undefined),
    );
    this.#electionIo.waiting.push({
      kind: "datagram",
      from: "192.0.2.2",
      bytes: new Uint8Array(0),
    });
  }

  #outputFor(taken: Decision): ElectionOutput | undefined {
    const { address } = taken;
    if (taken.kind === "own") {
      const isNew = !this.led.has(address);
      this.led.add(address);
      this.leaving.delete(address);
      return {
        kind: "leads",
        address,
        reason: "FirstInRank",
        interfaces: [{ name: "eth0", index: 2, mac: MAC, usable: true }],
        taken: isNew,
        waitsForDataPlane: false,
      };
    }
    if (taken.kind === "refresh" && !this.leaving.has(address)) return { kind: "refresh", address };
    if (!this.led.has(address)) return undefined;
    if (taken.kind === "lose") {
      this.led.delete(address);
      this.leaving.delete(address);
      return { kind: "lost", address, reason: "BetterClaim" };
    }
    if (taken.kind === "handOver") {
      this.leaving.add(address);
      return { kind: "handingOver", address, to: "node2" };
    }
    return this.leaving.has(address) ? undefined : { kind: "announce", address };
  }

  /**
   * Asserts that all sent frames are about VIPs that this node leads. Returns the VIPs in the
   * replies.
   */
  #check(): string[] {
    const answered: string[] = [];
    for (const { address, isAnswer } of this.#received()) {
      expect(this.led.has(address), `${address} in a frame`).toBe(true);
      if (isAnswer) answered.push(address);
      else expect(this.leaving.has(address), `${address} announced`).toBe(false);
    }
    return answered;
  }

  /** All sent frames of both families. */
  *#received(): Generator<{ readonly address: string; readonly isAnswer: boolean }> {
    const buffer = new Uint8Array(100);
    for (
      let length = this.#client.receive(buffer);
      length !== undefined;
      length = this.#client.receive(buffer)
    ) {
      const { ethernetDestination, operation, senderProtocolAddress } = decodeArpPacket(
        buffer.subarray(0, length),
      );
      yield {
        address: formatIpAddress(senderProtocolAddress),
        isAnswer: operation === ArpOperation.reply && ethernetDestination !== BROADCAST_MAC,
      };
    }
    for (
      let length = this.#ipv6Client.receive(buffer);
      length !== undefined;
      length = this.#ipv6Client.receive(buffer)
    ) {
      const message = decodeNeighborMessage(buffer.subarray(0, length));
      yield {
        address: formatIpAddress(message.target),
        isAnswer: message.kind === "advertisement" && message.solicited,
      };
    }
  }

  #ask(address: string): void {
    const target = parseIpAddress(address);
    if (target.family === "IPv6") {
      this.#ipv6Client.send(
        encodeNeighborMessage({
          kind: "solicitation",
          ethernetDestination: multicastMac(solicitedNodeGroup(target)),
          ethernetSource: CLIENT_MAC,
          source: parseIpAddress("fd00::1"),
          destination: solicitedNodeGroup(target),
          target,
        }),
      );
      return;
    }
    this.#client.send(
      encodeArpPacket({
        ethernetDestination: BROADCAST_MAC,
        ethernetSource: CLIENT_MAC,
        operation: ArpOperation.request,
        senderHardwareAddress: CLIENT_MAC,
        senderProtocolAddress: parseIpAddress("192.0.2.1"),
        targetHardwareAddress: ZERO_MAC,
        targetProtocolAddress: target,
      }),
    );
  }
}

test("answers exactly for the addresses that it leads, announces only those that it keeps", () => {
  fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const fixture = new LoopFixture();
      for (const taken of steps) fixture.perform(taken);
    }),
    { numRuns: 300 },
  );
});
