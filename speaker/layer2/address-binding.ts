/** Conflict detection: what an ARP or NDP frame says about the location of an IP address. */

import { formatIpAddress, type IpFamily } from "../../lib/net/ip-address.ts";
import { tryDecode } from "../wire/decode-error.ts";
import { BROADCAST_MAC, type MacAddress } from "../wire/mac-address.ts";
import { ArpOperation, decodeArpPacket } from "./arp-packet.ts";
import { decodeNeighborMessage } from "./ndp-packet.ts";
import { isUnicastMac } from "./ndp-responder.ts";
import { mayBeAdvertisement } from "./neighbor-frames.ts";

/** The sender of a frame says that `address` (canonical text) is at `mac`. */
export interface AddressBinding {
  readonly address: string;
  readonly mac: MacAddress;
  /** Whether the frame answers a request. */
  readonly isReply: boolean;
  /**
   * The frame can change the caches of hosts that didn't ask. A broadcast ARP reply is both a reply
   * and an announcement.
   */
  readonly isAnnouncement: boolean;
  /** The bytes with which a speaker marks its probes and its replies to them, if there are any. */
  readonly token: Uint8Array | undefined;
}

/**
 * Decodes which IP address an ARP frame or a neighbor advertisement binds to which MAC address.
 * Undefined for any other frame, including a malformed one, and if the MAC address isn't unicast.
 */
export function decodeAddressBinding(
  bytes: Uint8Array,
  family: IpFamily,
): AddressBinding | undefined {
  const binding = tryDecode(() => (family === "IPv4" ? bindingInArp(bytes) : bindingInNdp(bytes)));
  return binding !== undefined && isUnicastMac(binding.mac) ? binding : undefined;
}

/**
 * The binding of an ARP packet's sender. A request counts as an announcement, because hosts also
 * update their caches from its sender (RFC 826, "Packet Reception").
 */
function bindingInArp(bytes: Uint8Array): AddressBinding {
  const packet = decodeArpPacket(bytes);
  const isGratuitous = packet.senderProtocolAddress.value === packet.targetProtocolAddress.value;
  const isReply = packet.operation === ArpOperation.reply && !isGratuitous;
  return {
    address: formatIpAddress(packet.senderProtocolAddress),
    mac: packet.senderHardwareAddress,
    isReply,
    isAnnouncement: !isReply || packet.ethernetDestination === BROADCAST_MAC,
    token: packet.token,
  };
}

function bindingInNdp(bytes: Uint8Array): AddressBinding | undefined {
  if (!mayBeAdvertisement(bytes)) return undefined;
  const message = decodeNeighborMessage(bytes);
  if (message.kind !== "advertisement") return undefined;
  return {
    address: formatIpAddress(message.target),
    mac: message.linkLayerAddress ?? message.ethernetSource,
    isReply: message.solicited,
    isAnnouncement: !message.solicited,
    token: message.token,
  };
}
