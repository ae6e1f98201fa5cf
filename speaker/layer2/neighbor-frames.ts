/** Address resolution: encodes requests and decodes replies. ARP for IPv4, NDP for IPv6. */

import { memoize } from "../../lib/memoize.ts";
import { type IpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import { tryDecode } from "../wire/decode-error.ts";
import { isLinkLocal, multicastMac, solicitedNodeGroup } from "../wire/ipv6-multicast.ts";
import { BROADCAST_MAC, type MacAddress, ZERO_MAC } from "../wire/mac-address.ts";
import { ArpOperation, decodeArpPacket, encodeArpPacket } from "./arp-packet.ts";
import { decodeNeighborMessage, encodeNeighborMessage } from "./ndp-packet.ts";
import { isUnicastMac } from "./ndp-responder.ts";
import type { OwnAddress } from "./network-interface.ts";

/** An address of this host, and the mask of its subnet. */
export interface Subnet {
  readonly own: IpAddress;
  readonly mask: bigint;
}

/** The content of an ARP request or a neighbor solicitation, which asks for the MAC of `target`. */
export interface NeighborRequest {
  readonly target: IpAddress;
  /** MAC and addresses of the interface that sends the request. */
  readonly mac: MacAddress;
  readonly subnets: readonly Subnet[];
  /** Destination MAC. By default broadcast, or for IPv6 the target's solicited-node group. */
  readonly to: MacAddress | undefined;
  /**
   * The bytes that mark the request as a speaker's probe, to which a leader replies with its
   * identity.
   */
  readonly token?: Uint8Array | undefined;
}

/** The content of an ARP reply or a solicited neighbor advertisement: `target` is at `mac`. */
export interface NeighborReply {
  readonly ethernetDestination: MacAddress;
  readonly target: IpAddress;
  readonly mac: MacAddress;
  readonly token?: Uint8Array | undefined;
}

const UNSPECIFIED: IpAddress = { family: "IPv4", value: 0n };
const ARP_OPERATION_LOW_BYTE = 21;
const ICMP_TYPE_OFFSET = 54;
const NEIGHBOR_ADVERTISEMENT = 136;
/** The first 16 bits of an IPv4 link-local address. */
const IPV4_LINK_LOCAL = 0xa9fen;

/**
 * Whether the address is in 169.254.0.0/16 (RFC 3927) or fe80::/10 (RFC 4291 §2.5.6). Every link
 * has these subnets, so they don't tell which network an interface is in.
 */
export function hasLinkScope(address: IpAddress): boolean {
  return address.family === "IPv4"
    ? address.value >> 16n === IPV4_LINK_LOCAL
    : isLinkLocal(address);
}

/** The subnet of an address of this host, from the length of its prefix. */
export function subnetOf(own: IpAddress, prefixLength: number): Subnet {
  const bits = own.family === "IPv4" ? 32 : 128;
  return { own, mask: ((1n << BigInt(prefixLength)) - 1n) << BigInt(bits - prefixLength) };
}

/** A key for the address's subnet. It's the same text for all addresses of that subnet. */
export function networkOf({ address, prefixLength }: OwnAddress): string {
  const { own, mask } = subnetOf(parseIpAddress(address), prefixLength);
  return `${own.family} ${own.value & mask} ${mask}`;
}

/** The subnets of an interface with these addresses. Each step of each VIP needs them. */
export const subnetsOf = memoize((addresses: readonly OwnAddress[]): readonly Subnet[] =>
  addresses.map(({ address, prefixLength }) => subnetOf(parseIpAddress(address), prefixLength)),
);

/** This host's address in the target's subnet. Undefined if none of `subnets` contains it. */
export function ownAddressFor(
  subnets: readonly Subnet[],
  target: IpAddress,
): IpAddress | undefined {
  return subnets.find(
    ({ own, mask }) => own.family === target.family && (own.value & mask) === (target.value & mask),
  )?.own;
}

/**
 * Encodes an ARP request or a neighbor solicitation. Undefined if the target is IPv6 and the
 * interface has no IPv6 address to send from.
 *
 * The sender is an address of this host, if possible in the target's subnet. An ARP probe (sender
 * 0.0.0.0) wouldn't pass switches with ARP suppression, and a DAD probe could make a starting host
 * give up its address (RFC 4862 §5.4.3).
 */
export function encodeNeighborRequest(request: NeighborRequest): Uint8Array | undefined {
  const { target, mac, subnets, to, token } = request;
  const own = ownAddressFor(subnets, target);
  if (target.family === "IPv4") {
    return encodeArpPacket({
      ethernetDestination: to ?? BROADCAST_MAC,
      ethernetSource: mac,
      operation: ArpOperation.request,
      senderHardwareAddress: mac,
      senderProtocolAddress:
        own ?? subnets.find((subnet) => subnet.own.family === "IPv4")?.own ?? UNSPECIFIED,
      targetHardwareAddress: ZERO_MAC,
      targetProtocolAddress: target,
      token,
    });
  }
  const source = own ?? subnets.find((subnet) => isLinkLocal(subnet.own))?.own;
  if (source === undefined) return undefined;
  const group = solicitedNodeGroup(target);
  return encodeNeighborMessage({
    kind: "solicitation",
    ethernetDestination: to ?? multicastMac(group),
    ethernetSource: mac,
    source,
    destination: to === undefined ? group : target,
    target,
    linkLayerAddress: mac,
    token,
  });
}

/**
 * Decodes an ARP reply or a solicited neighbor advertisement. Undefined for any other frame,
 * including a malformed one.
 */
export function decodeNeighborReply(bytes: Uint8Array, isIpv6: boolean): NeighborReply | undefined {
  // Most frames are requests, which don't need to be decoded here.
  const mayBeReply = isIpv6
    ? mayBeAdvertisement(bytes)
    : bytes[ARP_OPERATION_LOW_BYTE] === ArpOperation.reply;
  if (!mayBeReply) return undefined;
  return tryDecode(() => (isIpv6 ? advertisementIn(bytes) : replyIn(bytes)));
}

/**
 * Whether an IPv6 frame has the ICMP type of a neighbor advertisement. This reads only one byte,
 * and saves decoding the solicitations.
 */
export function mayBeAdvertisement(bytes: Uint8Array): boolean {
  return bytes[ICMP_TYPE_OFFSET] === NEIGHBOR_ADVERTISEMENT;
}

function replyIn(bytes: Uint8Array): NeighborReply | undefined {
  const {
    operation,
    ethernetDestination,
    senderProtocolAddress: target,
    senderHardwareAddress: mac,
    token,
  } = decodeArpPacket(bytes);
  if (operation !== ArpOperation.reply) return undefined;
  if (mac === BROADCAST_MAC || mac === ZERO_MAC) return undefined;
  return { ethernetDestination, target, mac, token };
}

/**
 * Decodes a solicited neighbor advertisement. Without the link-layer address option, the frame's
 * source is the target's MAC (RFC 4861 §4.4).
 */
function advertisementIn(bytes: Uint8Array): NeighborReply | undefined {
  const message = decodeNeighborMessage(bytes);
  if (message.kind !== "advertisement" || !message.solicited) return undefined;
  const mac = message.linkLayerAddress ?? message.ethernetSource;
  const { ethernetDestination, target, token } = message;
  return isUnicastMac(mac) ? { ethernetDestination, target, mac, token } : undefined;
}
