/**
 * Encodes the first packet of a TCP connection, and decodes the answers, with the Ethernet header.
 * RFC 9293 §3.1 for TCP, RFC 791 and RFC 8200 for IP, RFC 792 and RFC 4443 §3 for "destination
 * unreachable".
 */

import {
  formatIpAddress,
  type IpAddress,
  ipAddressFromBytes,
  ipAddressToBytes,
} from "../../lib/net/ip-address.ts";
import type { Random } from "../state-machine/machine.ts";
import { ByteReader } from "./byte-reader.ts";
import { ByteWriter } from "./byte-writer.ts";
import { tryDecode } from "./decode-error.ts";
import { internetChecksum } from "./internet-checksum.ts";
import { type MacAddress, macAddressToBytes } from "./mac-address.ts";

/** The addresses, ports, and initial sequence number of one attempt to open a TCP connection. */
export interface TcpAttempt {
  readonly source: IpAddress;
  readonly target: IpAddress;
  readonly sourcePort: number;
  readonly port: number;
  readonly sequence: number;
  /** The TTL, or hop limit. */
  readonly hops?: number | undefined;
}

/**
 * The answer to the SYN from `sourcePort`: a SYN-ACK ("connected"), an RST ("refused"), or an ICMP
 * "destination unreachable", whose sender is `from` (canonical text).
 */
export type TcpAnswer = { readonly sourcePort: number } & (
  | { readonly kind: "connected" }
  | { readonly kind: "refused" }
  | { readonly kind: "unreachable"; readonly from: string }
);

/** The source and the destination MAC address of a frame. */
export interface EthernetAddresses {
  readonly from: MacAddress;
  readonly to: MacAddress;
}

/** An IP packet to send. */
interface OutgoingPacket extends Pick<TcpAttempt, "source" | "target" | "hops"> {
  readonly protocol: number;
  readonly payload: Uint8Array;
}

/** The flag of the TCP header that opens a connection. */
export const SYN = 0x02;
/** The flag of the TCP header that refuses or aborts a connection. */
export const RST = 0x04;
const ACK = 0x10;
const PROTOCOL = { tcp: 6 } as const;
/** The type "destination unreachable", by the protocol number of ICMP and ICMPv6. */
const UNREACHABLE: Readonly<Record<number, number>> = { 1: 3, 58: 1 };
const ETHER_TYPE = { IPv4: 0x0800, IPv6: 0x86dd } as const;
const ETHERNET_HEADER_LENGTH = 14;
const IPV4_HEADER_LENGTH = 20;
const TCP_HEADER_LENGTH = 20;
/** The longest frame that is encoded here: the headers of Ethernet, IPv6, and TCP. */
const MAX_FRAME_BYTES = 74;
const HOPS = 64;
/**
 * Source ports below the SNAT ranges of Calico's eBPF mode (from 20000) and Cilium (from 32768),
 * the node ports (from 30000), and Linux's ephemeral ports (from 32768). SNAT gives a forwarded
 * client this node's address. If a SYN from that client's port reaches the same pod, the client's
 * connection can hang.
 */
const PORTS = { first: 15_000, count: 4_000 } as const;

/**
 * Picks a source port for a SYN that is sent as a raw frame. The next 1,000 ports are also safe to
 * use.
 */
export function randomSourcePort(random: Random): number {
  return PORTS.first + Math.floor(random.next() * PORTS.count);
}

/**
 * Encodes an Ethernet frame with a TCP segment without data. `flags` is SYN to connect, or RST to
 * end a connection.
 */
export function encodeTcpFrame(
  { source, target, sourcePort, port, sequence, hops }: TcpAttempt,
  flags: number,
  link: EthernetAddresses,
): Uint8Array {
  const addresses = [ipAddressToBytes(source), ipAddressToBytes(target)] as const;
  const tcp = new ByteWriter(TCP_HEADER_LENGTH)
    .u16(sourcePort)
    .u16(port)
    .u32(sequence)
    .u32(0)
    .u8((TCP_HEADER_LENGTH / 4) << 4)
    .u8(flags)
    .u16(0xffff)
    .u32(0)
    .finish();
  setChecksum(tcp, 16, internetChecksum(TCP_HEADER_LENGTH + PROTOCOL.tcp, ...addresses, tcp));
  return encodeIpFrame({ source, target, hops, protocol: PROTOCOL.tcp, payload: tcp }, link);
}

/** Encodes an Ethernet frame with an IP packet. Shape: the payload has at most 20 bytes. */
export function encodeIpFrame(packet: OutgoingPacket, link: EthernetAddresses): Uint8Array {
  const { family } = packet.target;
  return new ByteWriter(MAX_FRAME_BYTES)
    .bytes(macAddressToBytes(link.to))
    .bytes(macAddressToBytes(link.from))
    .u16(ETHER_TYPE[family])
    .bytes(family === "IPv4" ? ipv4Header(packet) : ipv6Header(packet))
    .bytes(packet.payload)
    .finish();
}

function ipv4Header({
  source,
  target,
  hops = HOPS,
  protocol,
  payload,
}: OutgoingPacket): Uint8Array {
  const header = new ByteWriter(IPV4_HEADER_LENGTH)
    .u16(0x4500)
    .u16(IPV4_HEADER_LENGTH + payload.length)
    .u32(0)
    .u8(hops)
    .u8(protocol)
    .u16(0)
    .bytes(ipAddressToBytes(source))
    .bytes(ipAddressToBytes(target))
    .finish();
  setChecksum(header, 10, internetChecksum(0, header));
  return header;
}

function ipv6Header({
  source,
  target,
  hops = HOPS,
  protocol,
  payload,
}: OutgoingPacket): Uint8Array {
  return new ByteWriter(40)
    .u32(0x6000_0000)
    .u16(payload.length)
    .u8(protocol)
    .u8(hops)
    .bytes(ipAddressToBytes(source))
    .bytes(ipAddressToBytes(target))
    .finish();
}

/** Writes a 16-bit checksum into `bytes` at the offset `at`, in network order. */
export function setChecksum(bytes: Uint8Array, at: number, checksum: number): void {
  bytes.set([checksum >> 8, checksum & 0xff], at);
}

/**
 * Decodes a frame that answers one of the attempts. Undefined for any other frame, including a
 * malformed one.
 *
 * @param attempts the SYNs that were sent, by source port. All have the same target.
 */
export function decodeTcpAnswer(
  frame: Uint8Array,
  attempts: ReadonlyMap<number, TcpAttempt>,
): TcpAnswer | undefined {
  if (isArpFrame(frame)) return undefined;
  return tryDecode(() => {
    const packet = decodeIpFrame(frame);
    return packet.protocol === PROTOCOL.tcp
      ? readTcp(packet, attempts)
      : readIcmpError(packet, attempts);
  });
}

/** Whether the frame has the EtherType of ARP. */
export function isArpFrame(frame: Uint8Array): boolean {
  return frame[12] === 0x08 && frame[13] === 0x06;
}

interface IpPacket {
  readonly protocol: number;
  readonly source: string;
  readonly target: string;
  readonly rest: ByteReader;
}

/**
 * Decodes the IP header of an Ethernet frame. `rest` in the result reads the payload.
 *
 * @throws DecodeError if no IP header follows the Ethernet header
 */
export function decodeIpFrame(frame: Uint8Array): IpPacket {
  const packet = frame.subarray(ETHERNET_HEADER_LENGTH);
  return readIpHeader(new ByteReader(packet, { clause: "RFC 9293 3.1" }));
}

function readIpHeader(reader: ByteReader): IpPacket {
  const first = reader.u8();
  if (first >> 4 === 6) {
    reader.bytes(5);
    const protocol = reader.u8();
    reader.u8();
    return {
      protocol,
      source: readAddress(reader, 16),
      target: readAddress(reader, 16),
      rest: reader,
    };
  }
  if (first >> 4 !== 4) throw reader.error("neither IPv4 nor IPv6");
  reader.bytes(8);
  const protocol = reader.u8();
  reader.u16();
  const source = readAddress(reader, 4);
  const target = readAddress(reader, 4);
  reader.bytes(Math.max(0, (first & 0xf) * 4 - IPV4_HEADER_LENGTH));
  return { protocol, source, target, rest: reader };
}

function readAddress(reader: ByteReader, length: number): string {
  return formatIpAddress(ipAddressFromBytes(reader.bytes(length)));
}

function readTcp(
  { source, target, rest }: IpPacket,
  attempts: ReadonlyMap<number, TcpAttempt>,
): TcpAnswer | undefined {
  const port = rest.u16();
  const sourcePort = rest.u16();
  rest.u32();
  const acknowledged = rest.u32();
  rest.u8();
  const flags = rest.u8();
  const attempt = attempts.get(sourcePort);
  if (attempt === undefined || port !== attempt.port) return undefined;
  if (acknowledged !== (attempt.sequence + 1) >>> 0) return undefined;
  if (source !== formatIpAddress(attempt.target) || target !== formatIpAddress(attempt.source)) {
    return undefined;
  }
  if ((flags & RST) !== 0) return { sourcePort, kind: "refused" };
  return (flags & (SYN | ACK)) === (SYN | ACK) ? { sourcePort, kind: "connected" } : undefined;
}

/** An ICMP error quotes the start of the packet that caused it, which identifies the attempt. */
function readIcmpError(
  { protocol, source, rest }: IpPacket,
  attempts: ReadonlyMap<number, TcpAttempt>,
): TcpAnswer | undefined {
  if (rest.u8() !== UNREACHABLE[protocol]) return undefined;
  rest.bytes(7);
  const sent = readIpHeader(rest);
  const sourcePort = sent.rest.u16();
  const attempt = attempts.get(sourcePort);
  if (attempt === undefined || sent.target !== formatIpAddress(attempt.target)) return undefined;
  if (sent.rest.u16() !== attempt.port) return undefined;
  return { sourcePort, kind: "unreachable", from: source };
}
