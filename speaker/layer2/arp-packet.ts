/**
 * Encodes and decodes ARP for IPv4 over Ethernet, including the Ethernet header. RFC 826, and RFC
 * 894 for the frame.
 */

import { type IpAddress, ipAddressToBytes } from "../../lib/net/ip-address.ts";
import { ByteReader } from "../wire/byte-reader.ts";
import { ByteWriter } from "../wire/byte-writer.ts";
import {
  MAC_LENGTH,
  type MacAddress,
  macAddressAt,
  macAddressToBytes,
} from "../wire/mac-address.ts";
import { readToken } from "./probe-token.ts";

/** The values of an ARP packet's operation field (`ar$op` in RFC 826). */
export const ArpOperation = { request: 1, reply: 2 } as const;
export type ArpOperation = (typeof ArpOperation)[keyof typeof ArpOperation];

/** One Ethernet frame with an ARP packet in it. Protocol addresses are IPv4. */
export interface ArpPacket {
  readonly ethernetDestination: MacAddress;
  readonly ethernetSource: MacAddress;
  readonly operation: ArpOperation;
  readonly senderHardwareAddress: MacAddress;
  readonly senderProtocolAddress: IpAddress;
  readonly targetHardwareAddress: MacAddress;
  readonly targetProtocolAddress: IpAddress;
  /**
   * The bytes with which a speaker marks its probes and its replies to them. They are in the
   * padding of the frame, which other hosts ignore. `probe-token.ts` has the format.
   */
  readonly token?: Uint8Array | undefined;
}

const ETHER_TYPE_ARP = 0x0806;
/** EtherTypes of VLAN tags: 802.1Q and 802.1ad. */
const VLAN_ETHER_TYPES: readonly number[] = [0x8100, 0x88a8];
const HARDWARE_ETHERNET = 1;
/** Some hosts send this type on Ethernet. Linux answers them too, with `HARDWARE_ETHERNET`. */
const HARDWARE_IEEE_802 = 6;
const PROTOCOL_IPV4 = 0x0800;
const IPV4_LENGTH = 4;
/** Bytes of the Ethernet header and the ARP packet. The sender's hardware pads the frame to 60. */
export const ARP_FRAME_LENGTH = 42;

/**
 * Decodes an Ethernet frame with an ARP packet. The padding is ignored unless it has a speaker's
 * token. Shape: at least 42 bytes. The checks are in the order of RFC 826's "Packet Reception". A
 * frame with a VLAN tag is rejected, because it belongs to another network.
 *
 * @throws DecodeError when a rule is broken. The clause names the rule.
 */
export function decodeArpPacket(bytes: Uint8Array): ArpPacket {
  const reader = new ByteReader(bytes, { clause: "RFC 826 Packet format" });
  const ethernetDestination = readMac(reader, bytes);
  const ethernetSource = readMac(reader, bytes);
  const etherType = reader.u16();
  if (VLAN_ETHER_TYPES.includes(etherType)) {
    throw reader.error("frame has a VLAN tag", "IEEE 802.1Q 9.6");
  }
  if (etherType !== ETHER_TYPE_ARP) {
    throw reader.error(`EtherType 0x${etherType.toString(16)} is not ARP`, "RFC 826 Packet format");
  }
  const hardwareType = reader.u16();
  if (hardwareType !== HARDWARE_ETHERNET && hardwareType !== HARDWARE_IEEE_802) {
    throw reader.error(
      `hardware type ${hardwareType} is neither Ethernet nor IEEE 802`,
      "RFC 826 Packet Reception, ar$hrd",
    );
  }
  const protocolType = reader.u16();
  if (protocolType !== PROTOCOL_IPV4) {
    throw reader.error(
      `protocol type 0x${protocolType.toString(16)} is not IPv4`,
      "RFC 826 Packet Reception, ar$pro",
    );
  }
  const hardwareLength = reader.u8();
  if (hardwareLength !== MAC_LENGTH) {
    throw reader.error(
      `hardware address length ${hardwareLength} is not 6`,
      "RFC 826 Packet Reception, ar$hln",
    );
  }
  const protocolLength = reader.u8();
  if (protocolLength !== IPV4_LENGTH) {
    throw reader.error(
      `protocol address length ${protocolLength} is not 4`,
      "RFC 826 Packet Reception, ar$pln",
    );
  }
  const operation = reader.u16();
  if (operation !== ArpOperation.request && operation !== ArpOperation.reply) {
    throw reader.error(
      `operation ${operation} is neither request nor reply`,
      "RFC 826 Packet Reception, ar$op",
    );
  }
  return {
    ethernetDestination,
    ethernetSource,
    operation,
    senderHardwareAddress: readMac(reader, bytes),
    senderProtocolAddress: readIpv4(reader),
    targetHardwareAddress: readMac(reader, bytes),
    targetProtocolAddress: readIpv4(reader),
    token: readToken(bytes, ARP_FRAME_LENGTH),
  };
}

function readMac(reader: ByteReader, bytes: Uint8Array): MacAddress {
  reader.skip(MAC_LENGTH);
  return macAddressAt(bytes, reader.offset - MAC_LENGTH);
}

function readIpv4(reader: ByteReader): IpAddress {
  return { family: "IPv4", value: BigInt(reader.u32()) };
}

/**
 * Encodes a frame. Shape: 42 bytes, or 56 with a token. The interface pads it to 60.
 *
 * @throws RangeError when a protocol address is not IPv4.
 */
export function encodeArpPacket(packet: ArpPacket): Uint8Array {
  const writer = new ByteWriter(ARP_FRAME_LENGTH + (packet.token?.length ?? 0))
    .bytes(macAddressToBytes(packet.ethernetDestination))
    .bytes(macAddressToBytes(packet.ethernetSource))
    .u16(ETHER_TYPE_ARP)
    .u16(HARDWARE_ETHERNET)
    .u16(PROTOCOL_IPV4)
    .u8(MAC_LENGTH)
    .u8(IPV4_LENGTH)
    .u16(packet.operation)
    .bytes(macAddressToBytes(packet.senderHardwareAddress))
    .bytes(ipv4Bytes(packet.senderProtocolAddress))
    .bytes(macAddressToBytes(packet.targetHardwareAddress))
    .bytes(ipv4Bytes(packet.targetProtocolAddress));
  if (packet.token !== undefined) writer.bytes(packet.token);
  return writer.finish();
}

function ipv4Bytes(address: IpAddress): Uint8Array {
  if (address.family !== "IPv4") throw new RangeError("ARP carries IPv4 addresses only");
  return ipAddressToBytes(address);
}
