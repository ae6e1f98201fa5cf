/**
 * Sends ARP or NDP requests for the ARP latency benchmark. It's a separate process, so that a
 * busy speaker doesn't distort the measurement. Arguments: namespace, address, number of requests,
 * milliseconds between them. Prints one JSON line.
 */

import { inNetworkNamespace } from "../lab/network-namespace.ts";
import { formatIpAddress, parseIpAddress } from "../lib/net/ip-address.ts";
import { ArpOperation, decodeArpPacket, encodeArpPacket } from "../speaker/layer2/arp-packet.ts";
import { decodeNeighborMessage, encodeNeighborMessage } from "../speaker/layer2/ndp-packet.ts";
import { PollSet } from "../speaker/linux/libc.ts";
import { openNdpSocket } from "../speaker/linux/sockets/packet-socket.ts";
import { multicastMac, solicitedNodeGroup } from "../speaker/wire/ipv6-multicast.ts";
import { BROADCAST_MAC, parseMacAddress, ZERO_MAC } from "../speaker/wire/mac-address.ts";
import { openClient } from "../test/netns/veth-pair.ts";

const [namespace, address, count, intervalMs] = process.argv.slice(2);
if (namespace === undefined || address === undefined) {
  throw new Error("namespace and address wanted");
}
const client = openClient(namespace);
const own = parseMacAddress(client.mac);
const target = parseIpAddress(address);
const isIpv6 = target.family === "IPv6";
const socket = isIpv6
  ? inNetworkNamespace(namespace, () => openNdpSocket(client.index))
  : client.socket;
const group = solicitedNodeGroup(target);
const request = isIpv6
  ? encodeNeighborMessage({
      kind: "solicitation",
      ethernetDestination: multicastMac(group),
      ethernetSource: own,
      source: parseIpAddress("fd09::1"),
      destination: group,
      target,
      linkLayerAddress: own,
    })
  : encodeArpPacket({
      ethernetDestination: BROADCAST_MAC,
      ethernetSource: own,
      operation: ArpOperation.request,
      senderHardwareAddress: own,
      senderProtocolAddress: parseIpAddress("192.0.2.1"),
      targetHardwareAddress: ZERO_MAC,
      targetProtocolAddress: target,
    });
const buffer = new Uint8Array(2048);
const waiting = new PollSet([socket.fd]);
const pause = new PollSet([]);
/** Requests before the measurement, so that the code on both sides is compiled. */
const WARM_UP = 500;
const TIMEOUT_MS = 1_000;

/** Microseconds until the answer. Undefined if there was none within a second. */
function ask(): number | undefined {
  const begin = process.hrtime.bigint();
  socket.send(request);
  for (;;) {
    if (waiting.wait(TIMEOUT_MS).length === 0) return undefined;
    const end = process.hrtime.bigint();
    const length = socket.receive(buffer);
    if (length === undefined) continue;
    if (answeredFor(buffer.subarray(0, length)) === address) return Number(end - begin) / 1e3;
  }
}

/** The address that a frame is an answer for. Undefined if it isn't an answer. */
function answeredFor(frame: Uint8Array): string | undefined {
  if (isIpv6) {
    const message = decodeNeighborMessage(frame);
    return message.kind === "advertisement" && message.solicited
      ? formatIpAddress(message.target)
      : undefined;
  }
  const { operation, senderProtocolAddress } = decodeArpPacket(frame);
  return operation === ArpOperation.reply ? formatIpAddress(senderProtocolAddress) : undefined;
}

const times: number[] = [];
let lost = 0;
for (let index = 0; index < WARM_UP + Number(count ?? 2000); index++) {
  const time = ask();
  if (index >= WARM_UP) {
    if (time === undefined) lost += 1;
    else times.push(time);
  }
  pause.wait(Number(intervalMs ?? 1));
}
times.sort((a, b) => a - b);
const at = (part: number): number =>
  times[Math.min(times.length - 1, Math.floor(times.length * part))] ?? Number.NaN;
const mean = times.reduce((sum, time) => sum + time, 0) / times.length;
const latencies = { meanUs: mean, p50Us: at(0.5), p99Us: at(0.99), maxUs: at(1) };
process.stdout.write(`${JSON.stringify({ ...latencies, answered: times.length, lost })}\n`);
