/**
 * Announces an IPv4 address with gratuitous ARP, each time with another MAC address.
 *
 * Usage: `node arp-flood-program.ts INTERFACE_INDEX OWN_MAC ADDRESS FRAMES`
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseIpAddress } from "../../../lib/net/ip-address.ts";
import { ArpOperation, encodeArpPacket } from "../../../speaker/layer2/arp-packet.ts";
import { openArpSocket } from "../../../speaker/linux/sockets/packet-socket.ts";
import { macAddressFromBytes, parseMacAddress } from "../../../speaker/wire/mac-address.ts";

const FRAME_INTERVAL_MS = 3;
const BROADCAST = parseMacAddress("ff:ff:ff:ff:ff:ff");

const [interfaceIndex, ownMac = "", text = "", frames] = process.argv.slice(2);
const address = parseIpAddress(text);
const socket = openArpSocket(Number(interfaceIndex));

for (let index = 0; index < Number(frames); index++) {
  const mac = macAddressFromBytes(Uint8Array.of(0x02, 0x66, 0, 0, index >> 8, index & 255));
  socket.send(
    encodeArpPacket({
      ethernetDestination: BROADCAST,
      ethernetSource: parseMacAddress(ownMac),
      operation: ArpOperation.reply,
      senderHardwareAddress: mac,
      senderProtocolAddress: address,
      targetHardwareAddress: BROADCAST,
      targetProtocolAddress: address,
    }),
  );
  await sleep(FRAME_INTERVAL_MS);
}
