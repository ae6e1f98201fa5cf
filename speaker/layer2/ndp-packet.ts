/**
 * Encodes and decodes neighbor solicitations and advertisements over Ethernet, including all
 * headers. RFC 4861 §4.3, §4.4 and §4.6; RFC 8200 §3 for the header, RFC 4443 §2.3 for the
 * checksum, RFC 2464 §3 for the frame.
 */

import { type IpAddress, ipAddressFromBytes, ipAddressToBytes } from "../../lib/net/ip-address.ts";
import { ByteReader } from "../wire/byte-reader.ts";
import { ByteWriter } from "../wire/byte-writer.ts";
import { internetChecksum } from "../wire/internet-checksum.ts";
import { isMulticast, solicitedNodeGroup } from "../wire/ipv6-multicast.ts";
import {
  MAC_LENGTH,
  type MacAddress,
  macAddressFromBytes,
  macAddressToBytes,
} from "../wire/mac-address.ts";
import { readToken, TOKEN_LENGTH } from "./probe-token.ts";

/** The fields that neighbor solicitations and advertisements have in common. */
interface NeighborHeaders {
  readonly ethernetDestination: MacAddress;
  readonly ethernetSource: MacAddress;
  /** The source in the IPv6 header. A probe for duplicate address detection has "::". */
  readonly source: IpAddress;
  readonly destination: IpAddress;
  /** The requested or announced address. */
  readonly target: IpAddress;
  /**
   * The MAC address from the link-layer address option. In a solicitation, it's the source's MAC
   * address. In an advertisement, it's the target's.
   */
  readonly linkLayerAddress?: MacAddress | undefined;
  /**
   * The bytes with which a speaker marks its probes and its replies to them, in the Nonce option.
   * `probe-token.ts` has the format. Other nonces and options are ignored.
   */
  readonly token?: Uint8Array | undefined;
}

/** A request for the MAC address of `target`, like an ARP request. RFC 4861 §4.3. */
export interface NeighborSolicitation extends NeighborHeaders {
  readonly kind: "solicitation";
}

/** A statement of the MAC address of `target`, like an ARP reply. RFC 4861 §4.4. */
export interface NeighborAdvertisement extends NeighborHeaders {
  readonly kind: "advertisement";
  /** R: the sender is a router. */
  readonly fromRouter: boolean;
  /** S: the message answers a solicitation, which shows that the neighbor is reachable. */
  readonly solicited: boolean;
  /** O: the message replaces the entry in the receiver's neighbor cache. */
  readonly override: boolean;
}

/** One Ethernet frame with either of the two NDP messages that resolve addresses. */
export type NeighborMessage = NeighborSolicitation | NeighborAdvertisement;

/** The EtherType of an Ethernet frame with an IPv6 packet. */
export const ETHER_TYPE_IPV6 = 0x86dd;
/** EtherTypes of VLAN tags: 802.1Q and 802.1ad. */
const VLAN_ETHER_TYPES: readonly number[] = [0x8100, 0x88a8];
const ETHERNET_HEADER_LENGTH = 14;
const IPV6_HEADER_LENGTH = 40;
const IP_VERSION = 6;
const NEXT_HEADER_ICMPV6 = 58;
/**
 * Each router reduces the hop limit by one, so a packet that still has the full value comes from
 * this network (RFC 4861 §7.1).
 */
const HOP_LIMIT = 255;
const ICMP_SOLICITATION = 135;
const ICMP_ADVERTISEMENT = 136;
const ADDRESS_LENGTH = 16;
/** Bytes of the message without options. */
const MESSAGE_LENGTH = 24;
const ROUTER_FLAG = 0x80000000;
const SOLICITED_FLAG = 0x40000000;
const OVERRIDE_FLAG = 0x20000000;
/** Types of the option with the link-layer address. */
const LINK_LAYER_ADDRESS = { solicitation: 1, advertisement: 2 } as const;
/** An option's length, including its type and length fields, is a multiple of this many bytes. */
const OPTION_UNIT = 8;
const OPTION_HEADER_LENGTH = 2;
/** The type of the Nonce option. RFC 3971 §5.3.2. */
const NONCE_OPTION = 14;
const NONCE_OPTION_LENGTH = OPTION_HEADER_LENGTH + TOKEN_LENGTH;

const PACKET_CLAUSE = "RFC 8200 3";

/**
 * Decodes an Ethernet frame with a neighbor solicitation or advertisement, and ignores the padding
 * after it. Makes all checks of RFC 4861 §7.1.1 and §7.1.2. Extension headers are rejected, because
 * these messages don't have any, and fragments are forbidden (RFC 6980 §5). A frame with a VLAN tag
 * belongs to another network.
 *
 * @throws DecodeError when a rule is broken. The clause names the rule.
 */
export function decodeNeighborMessage(bytes: Uint8Array): NeighborMessage {
  const reader = new ByteReader(bytes, { clause: PACKET_CLAUSE });
  const ethernetDestination = macAddressFromBytes(reader.bytes(MAC_LENGTH));
  const ethernetSource = macAddressFromBytes(reader.bytes(MAC_LENGTH));
  const etherType = reader.u16();
  if (VLAN_ETHER_TYPES.includes(etherType)) {
    throw reader.error("frame has a VLAN tag", "IEEE 802.1Q 9.6");
  }
  if (etherType !== ETHER_TYPE_IPV6) {
    throw reader.error(`EtherType 0x${etherType.toString(16)} is not IPv6`, "RFC 2464 3");
  }
  const version = reader.u32() >>> 28;
  if (version !== IP_VERSION) throw reader.error(`version ${version} is not 6`);
  const length = reader.u16();
  const nextHeader = reader.u8();
  if (nextHeader !== NEXT_HEADER_ICMPV6) {
    throw reader.error(`next header ${nextHeader} is not ICMPv6`, "RFC 4443 2.1");
  }
  const hopLimit = reader.u8();
  const source = ipAddressFromBytes(reader.bytes(ADDRESS_LENGTH));
  const destination = ipAddressFromBytes(reader.bytes(ADDRESS_LENGTH));
  if (isMulticast(source)) throw reader.error("source is a multicast address", "RFC 4291 2.7");
  const message = decodeMessage(reader.within(length), { source, destination, hopLimit });
  const at = ETHERNET_HEADER_LENGTH + IPV6_HEADER_LENGTH;
  const sum = checksum(bytes.subarray(at, at + length), source, destination);
  if (sum !== 0) throw reader.error("checksum is wrong", "RFC 4443 2.3");
  return { ethernetDestination, ethernetSource, source, destination, ...message };
}

type Options = Pick<NeighborHeaders, "linkLayerAddress" | "token">;

type Message = Options &
  (
    | Pick<NeighborSolicitation, "kind" | "target">
    | Pick<NeighborAdvertisement, "kind" | "target" | "fromRouter" | "solicited" | "override">
  );

interface Ipv6Header {
  readonly source: IpAddress;
  readonly destination: IpAddress;
  readonly hopLimit: number;
}

function decodeMessage(reader: ByteReader, packet: Ipv6Header): Message {
  const type = reader.u8();
  if (type !== ICMP_SOLICITATION && type !== ICMP_ADVERTISEMENT) {
    throw reader.error(`ICMP type ${type} is neither solicitation nor advertisement`, "RFC 4861 4");
  }
  const clause = type === ICMP_SOLICITATION ? "RFC 4861 7.1.1" : "RFC 4861 7.1.2";
  if (packet.hopLimit !== HOP_LIMIT) {
    throw reader.error(`hop limit ${packet.hopLimit} is not 255`, clause);
  }
  const code = reader.u8();
  if (code !== 0) throw reader.error(`code ${code} is not 0`, clause);
  if (reader.remaining < MESSAGE_LENGTH - 2) {
    throw reader.error(`message of ${reader.remaining + 2} bytes is shorter than 24`, clause);
  }
  reader.skip(2);
  const flags = reader.u32();
  const target = ipAddressFromBytes(reader.bytes(ADDRESS_LENGTH));
  if (isMulticast(target)) throw reader.error("target is a multicast address", clause);
  const options = readOptions(reader, {
    type: LINK_LAYER_ADDRESS[type === ICMP_SOLICITATION ? "solicitation" : "advertisement"],
    clause,
  });
  if (type === ICMP_ADVERTISEMENT) {
    const solicited = (flags & SOLICITED_FLAG) !== 0;
    if (solicited && isMulticast(packet.destination)) {
      throw reader.error("multicast advertisement has the Solicited flag", clause);
    }
    return {
      kind: "advertisement",
      fromRouter: (flags & ROUTER_FLAG) !== 0,
      solicited,
      override: (flags & OVERRIDE_FLAG) !== 0,
      target,
      ...options,
    };
  }
  if (packet.source.value === 0n) {
    if (packet.destination.value !== solicitedNodeGroup(target).value) {
      throw reader.error("probe is not for the target's solicited-node group", clause);
    }
    if (options.linkLayerAddress !== undefined) {
      throw reader.error("probe has a source link-layer address", clause);
    }
  }
  return { kind: "solicitation", target, ...options };
}

/**
 * Reads all options. Returns the token, and the MAC address in the last option of type `type`. An
 * address option with another length than Ethernet's is skipped.
 */
function readOptions(
  reader: ByteReader,
  { type, clause }: { readonly type: number; readonly clause: string },
): Options {
  let linkLayerAddress: MacAddress | undefined;
  let token: Uint8Array | undefined;
  while (reader.remaining > 0) {
    const optionType = reader.u8();
    if (reader.remaining === 0) throw reader.error("option without a length", "RFC 4861 4.6");
    const units = reader.u8();
    if (units === 0) throw reader.error("option of length 0", clause);
    const length = units * OPTION_UNIT - OPTION_HEADER_LENGTH;
    if (length > reader.remaining) {
      throw reader.error(
        `option of ${length} bytes where ${reader.remaining} are left`,
        "RFC 4861 4.6",
      );
    }
    const value = reader.bytes(length);
    if (optionType === type && length === MAC_LENGTH) linkLayerAddress = macAddressFromBytes(value);
    if (optionType === NONCE_OPTION && length === TOKEN_LENGTH) token = readToken(value);
  }
  return token === undefined ? { linkLayerAddress } : { linkLayerAddress, token };
}

/**
 * Encodes a frame. With one link-layer address, it has 86 bytes, so it needs no padding. Sets the
 * hop limit, the checksum, and the reserved fields. Traffic class and flow label are 0.
 *
 * @throws RangeError when an address isn't IPv6
 */
export function encodeNeighborMessage(message: NeighborMessage): Uint8Array {
  const { linkLayerAddress, token } = message;
  const length =
    MESSAGE_LENGTH +
    (linkLayerAddress === undefined ? 0 : OPTION_UNIT) +
    (token === undefined ? 0 : NONCE_OPTION_LENGTH);
  const source = ipv6Bytes(message.source);
  const destination = ipv6Bytes(message.destination);
  const writer = new ByteWriter(ETHERNET_HEADER_LENGTH + IPV6_HEADER_LENGTH + length)
    .bytes(macAddressToBytes(message.ethernetDestination))
    .bytes(macAddressToBytes(message.ethernetSource))
    .u16(ETHER_TYPE_IPV6)
    .u32(IP_VERSION * 2 ** 28)
    .u16(length)
    .u8(NEXT_HEADER_ICMPV6)
    .u8(HOP_LIMIT)
    .bytes(source)
    .bytes(destination)
    .u8(message.kind === "solicitation" ? ICMP_SOLICITATION : ICMP_ADVERTISEMENT)
    .u8(0)
    .u16(0)
    .u32(flagsOf(message))
    .bytes(ipv6Bytes(message.target));
  if (linkLayerAddress !== undefined) {
    writer.u8(LINK_LAYER_ADDRESS[message.kind]).u8(1).bytes(macAddressToBytes(linkLayerAddress));
  }
  if (token !== undefined) {
    writer
      .u8(NONCE_OPTION)
      .u8(NONCE_OPTION_LENGTH / OPTION_UNIT)
      .bytes(token);
  }
  const frame = writer.finish();
  const packet = frame.subarray(ETHERNET_HEADER_LENGTH + IPV6_HEADER_LENGTH);
  const sum = checksum(packet, message.source, message.destination);
  packet.set([sum >> 8, sum & 0xff], 2);
  return frame;
}

function flagsOf(message: NeighborMessage): number {
  if (message.kind === "solicitation") return 0;
  return (
    (message.fromRouter ? ROUTER_FLAG : 0) +
    (message.solicited ? SOLICITED_FLAG : 0) +
    (message.override ? OVERRIDE_FLAG : 0)
  );
}

function ipv6Bytes(address: IpAddress): Uint8Array {
  if (address.family !== "IPv6") {
    throw new RangeError("neighbor discovery carries IPv6 addresses only");
  }
  return ipAddressToBytes(address);
}

/**
 * The checksum over the message and the pseudo-header. It's 0 for a message with a correct
 * checksum. RFC 8200 §8.1.
 */
function checksum(message: Uint8Array, source: IpAddress, destination: IpAddress): number {
  return internetChecksum(
    message.length + NEXT_HEADER_ICMPV6,
    ipAddressToBytes(source),
    ipAddressToBytes(destination),
    message,
  );
}
