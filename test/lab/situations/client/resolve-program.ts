/**
 * Sends an ARP request or a neighbor solicitation for each VIP from the host `backend`. Prints the
 * MAC addresses in the replies, as a JSON object by VIP.
 *
 * Usage: `node resolve-program.ts INTERFACE_INDEX VIP...`
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { BACKEND_HOST, hostsOf } from "../../../../lab/cluster/hosts.ts";
import { formatIpAddress, parseIpAddress } from "../../../../lib/net/ip-address.ts";
import {
  decodeNeighborReply,
  encodeNeighborRequest,
  subnetOf,
} from "../../../../speaker/layer2/neighbor-frames.ts";
import { openArpSocket, openNdpSocket } from "../../../../speaker/linux/sockets/packet-socket.ts";
import { parseMacAddress } from "../../../../speaker/wire/mac-address.ts";

/** The time between two requests. The pause keeps the sockets' buffers from overflowing. */
const REQUEST_INTERVAL_MS = 3;
const LAST_REPLY_MS = 400;

const [interfaceIndex, ...vips] = process.argv.slice(2);
const host = hostsOf(0).find(({ name }) => name === BACKEND_HOST);
assert.ok(host);
const mac = parseMacAddress(host.mac);
const subnets = [subnetOf(parseIpAddress(host.ipv4), 16), subnetOf(parseIpAddress(host.ipv6), 64)];
const sockets = {
  IPv4: openArpSocket(Number(interfaceIndex)),
  IPv6: openNdpSocket(Number(interfaceIndex)),
};
const macsByVip = new Map(vips.map((vip) => [vip, new Set<string>()]));
const buffer = new Uint8Array(1500);

for (const vip of vips) {
  const target = parseIpAddress(vip);
  const request = encodeNeighborRequest({ target, mac, subnets, to: undefined });
  assert.ok(request);
  sockets[target.family].send(request);
  await readRepliesFor(REQUEST_INTERVAL_MS);
}
await readRepliesFor(LAST_REPLY_MS);
const entries = [...macsByVip].map(([vip, macs]) => [vip, [...macs]]);
console.log(JSON.stringify(Object.fromEntries(entries)));

async function readRepliesFor(ms: number): Promise<void> {
  const end = performance.now() + ms;
  while (performance.now() < end) {
    await sleep(REQUEST_INTERVAL_MS);
    readReplies("IPv4");
    readReplies("IPv6");
  }
}

function readReplies(family: keyof typeof sockets): void {
  for (;;) {
    const length = sockets[family].receive(buffer);
    if (length === undefined) return;
    const reply = decodeNeighborReply(buffer.subarray(0, length), family === "IPv6");
    if (reply?.ethernetDestination !== mac) continue;
    macsByVip.get(formatIpAddress(reply.target))?.add(reply.mac);
  }
}
