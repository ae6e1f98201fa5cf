/** A client outside of the cluster that asks for VIPs until each has answered. */
import { setTimeout as sleep } from "node:timers/promises";
import { type Host, CLIENT_HOST } from "../../lab/cluster/hosts.ts";
import { inNetworkNamespace } from "../../lab/network-namespace.ts";
import { formatIpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import { ArpOperation, decodeArpPacket, encodeArpPacket } from "../../speaker/layer2/arp-packet.ts";
import { JUMP_IF_EQUAL, LOAD_HALF, RETURN } from "../../speaker/linux/sockets/bpf.ts";
import { openArpSocket, type PacketSocket } from "../../speaker/linux/sockets/packet-socket.ts";
import { BROADCAST_MAC, parseMacAddress, ZERO_MAC } from "../../speaker/wire/mac-address.ts";
import { openClient } from "../../test/netns/veth-pair.ts";
import type { Testbed } from "./testbed.ts";

/**
 * The number of ARP requests that the client sends at once. It's small, because every request costs
 * each speaker CPU time. The next batch follows when all are answered, or after `PAUSE_MS`.
 */
const BATCH = 32;
const PAUSE_MS = 100;
const TIMEOUT_MS = 600_000;

/**
 * A BPF filter that drops broadcasts. Otherwise, thousands of gratuitous ARPs would push the
 * replies out of the socket's buffer.
 */
const UNICAST_ONLY = [
  { code: LOAD_HALF, jt: 0, jf: 0, k: 0 },
  { code: JUMP_IF_EQUAL, jt: 1, jf: 0, k: 0xffff },
  { code: RETURN, jt: 0, jf: 0, k: 0xffff },
  { code: RETURN, jt: 0, jf: 0, k: 0 },
];

/**
 * Sends ARP requests until each VIP has answered, and returns that time (Unix milliseconds).
 *
 * @throws Error after ten minutes
 */
export async function untilAllAnswer(testbed: Testbed, vips: readonly string[]): Promise<number> {
  const socket = openSocket(testbed.namespace(CLIENT_HOST));
  const silent = new Set(vips);
  const deadline = Date.now() + TIMEOUT_MS;
  try {
    while (silent.size > 0) {
      if (Date.now() > deadline) throw new Error(`${silent.size} VIPs don't answer`);
      await askSome(socket, testbed.host(CLIENT_HOST), silent);
    }
    return Date.now();
  } finally {
    socket.close();
  }
}

function openSocket(namespace: string): PacketSocket {
  const { socket, index } = openClient(namespace);
  socket.close();
  return inNetworkNamespace(namespace, () => openArpSocket(index, UNICAST_ONLY));
}

/**
 * Sends ARP requests for the first VIPs of `silent`. Removes those that answer from the set, and
 * moves the others to its end.
 */
async function askSome(socket: PacketSocket, client: Host, silent: Set<string>): Promise<void> {
  const batch = silent.values().take(BATCH).toArray();
  for (const vip of batch) {
    socket.send(requestFor(vip, client));
    silent.delete(vip);
    silent.add(vip);
  }
  const end = performance.now() + PAUSE_MS;
  while (performance.now() < end && batch.some((vip) => silent.has(vip))) {
    await sleep(1);
    for (const vip of answers(socket)) silent.delete(vip);
  }
}

function requestFor(vip: string, client: Host): Uint8Array {
  const mac = parseMacAddress(client.mac);
  return encodeArpPacket({
    ethernetDestination: BROADCAST_MAC,
    ethernetSource: mac,
    operation: ArpOperation.request,
    senderHardwareAddress: mac,
    senderProtocolAddress: parseIpAddress(client.ipv4),
    targetHardwareAddress: ZERO_MAC,
    targetProtocolAddress: parseIpAddress(vip),
  });
}

/** The addresses in the replies that have arrived. */
function* answers(socket: PacketSocket): Generator<string> {
  const buffer = new Uint8Array(128);
  for (let length = socket.receive(buffer); length; length = socket.receive(buffer)) {
    const { operation, senderProtocolAddress } = decodeArpPacket(buffer.subarray(0, length));
    if (operation === ArpOperation.reply) yield formatIpAddress(senderProtocolAddress);
  }
}
