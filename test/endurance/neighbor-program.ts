/**
 * Sends ARP requests and neighbor solicitations on eth0, for each address in turn.
 *
 * Usage: `node neighbor-program.ts FRAMES ADDRESS...`
 */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { parseIpAddress } from "../../lib/net/ip-address.ts";
import { encodeNeighborRequest, subnetsOf } from "../../speaker/layer2/neighbor-frames.ts";
import { watchInterfaces } from "../../speaker/linux/network/interfaces.ts";
import { openArpSocket, openNdpSocket } from "../../speaker/linux/sockets/packet-socket.ts";

const [frames, ...addresses] = process.argv.slice(2);
const link = watchInterfaces()
  .links()
  .find(({ name }) => name === "eth0");
assert.ok(link?.mac && link.addresses);
const sockets = { IPv4: openArpSocket(link.index), IPv6: openNdpSocket(link.index) };
const sender = { mac: link.mac, subnets: subnetsOf(link.addresses), to: undefined };

for (let index = 0; index < Number(frames); index++) {
  const target = parseIpAddress(addresses[index % addresses.length] ?? "");
  const frame = encodeNeighborRequest({ ...sender, target });
  assert.ok(frame);
  sockets[target.family].send(frame);
  await sleep(2);
}
