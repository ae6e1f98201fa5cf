/** The packet loop with the real election, and a socket that never becomes empty. */

import { expect, test } from "vitest";
import { parseIpAddress } from "../../lib/net/ip-address.ts";
import type { AddressRow } from "../../lib/placement/address-table.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import type { PacketThreadMessage } from "../both-threads/table-queue.ts";
import { Election } from "../election/election.ts";
import { PROFILES } from "../election/timing.ts";
import { ArpOperation, encodeArpPacket } from "../layer2/arp-packet.ts";
import { FakeInterfaceMonitor } from "../linux/network/interfaces-fake.ts";
import type { PacketSocket } from "../linux/sockets/packet-socket.ts";
import { BROADCAST_MAC, parseMacAddress, ZERO_MAC } from "../wire/mac-address.ts";
import { FakeElectionIo } from "./election-fake.ts";
import { PacketCounters } from "./packet-counters.ts";
import { PacketLoop } from "./packet-loop.ts";

const VIP = "10.0.1.0";
const STORM_MAC = parseMacAddress("02:00:00:00:00:63");
const ROWS = Array.from({ length: 300 }, (_, index): AddressRow => {
  const address = `10.0.${1 + (index >> 8)}.${index & 0xff}`;
  return { address, group: address, candidates: [{ node: "node1", score: 0 }] };
});
const eth0 = {
  index: 2,
  name: "eth0",
  up: true,
  carrier: true,
  broadcast: true,
  noArp: false,
  mac: parseMacAddress("02:00:00:00:00:0a"),
  addresses: [{ address: "10.0.0.1", prefixLength: 16 }],
};

/**
 * Starts a speaker while this frame arrives without end. Returns the VIPs that the speaker leads
 * afterwards.
 */
function startInStorm(frame: Uint8Array): Set<string> {
  let now = 0;
  let sent = 0;
  const led = new Set<string>();
  const socket: PacketSocket = {
    fd: 5,
    send() {
      sent += 1;
      // One stall of the process, so that the waits of all probes end together.
      if (sent === ROWS.length) now += 150;
    },
    receive(buffer) {
      buffer.set(frame);
      return frame.length;
    },
    close: () => {},
  };
  const messages: PacketThreadMessage[] = [
    { kind: "peers", peers: [] },
    { kind: "synced", isSynced: true },
    { kind: "batch", upsert: ROWS, remove: [], isLast: true },
  ];
  const options = { node: "node1", bootUnixMs: 1, keys: [], profile: PROFILES.default };
  const loop = new PacketLoop(
    { exclude: [], nodeAddress: "10.0.0.1" },
    {
      clock: { now: () => now, wallMs: () => now },
      random: seededRandom(1),
      poller: { add: () => {}, remove: () => {}, wait: () => [socket.fd] },
      interfaces: new FakeInterfaceMonitor([eth0]),
      wake: { fd: 6, drain: () => {} },
      openSocket: () => socket,
      openHostCheckSocket: () => ({ ...socket, fd: 7 }),
      receive: () => messages.shift(),
      post(message) {
        if (message.kind === "leads") led.add(message.address);
        if (message.kind === "lost") led.delete(message.address);
      },
      batchRead: () => {},
      beat: () => {},
      trimHeap: () => {},
      counters: new PacketCounters(),
      elector: new Election({ ...options, failback: "sticky" }, seededRandom(1), () => now),
      electionIo: new FakeElectionIo(),
    },
  );
  for (; now < 5_000; now += 20) loop.runIteration();
  return led;
}

test.each([
  { what: "requests for a VIP", operation: ArpOperation.request, from: "10.0.0.2", to: VIP },
  { what: "replies about a VIP", operation: ArpOperation.reply, from: VIP, to: "10.0.0.1" },
  { what: "gratuitous ARP", operation: ArpOperation.request, from: VIP, to: VIP },
])("a storm of $what neither ends the thread nor blocks a VIP", ({ operation, from, to }) => {
  const frame = encodeArpPacket({
    ethernetDestination: BROADCAST_MAC,
    ethernetSource: STORM_MAC,
    operation,
    senderHardwareAddress: STORM_MAC,
    senderProtocolAddress: parseIpAddress(from),
    targetHardwareAddress: ZERO_MAC,
    targetProtocolAddress: parseIpAddress(to),
  });
  expect(startInStorm(frame).size).toBe(ROWS.length);
});
