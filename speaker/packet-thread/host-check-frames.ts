/**
 * The frames that check whether a host is alive at IP level: an ICMP echo request (RFC 792, RFC
 * 4443 §4.1), and a TCP SYN for hosts that drop ping. A stale cache or a router with proxy ARP
 * answers ARP for an address, but answers neither of these frames.
 */

import { type IpAddress, ipAddressToBytes } from "../../lib/net/ip-address.ts";
import { ByteWriter } from "../wire/byte-writer.ts";
import { tryDecode } from "../wire/decode-error.ts";
import { internetChecksum } from "../wire/internet-checksum.ts";
import {
  type TcpAttempt,
  decodeIpFrame,
  decodeTcpAnswer,
  encodeIpFrame,
  encodeTcpFrame,
  type EthernetAddresses,
  setChecksum,
  SYN,
} from "../wire/tcp-frame.ts";

/**
 * The TCP port to which a check sends its SYN. Services rarely use this port, so a node doesn't
 * forward the SYN to a pod.
 */
export const DISCARD_PORT = 9;
/** A TTL of 1 keeps a router with proxy ARP from passing the check to a node that might answer. */
const HOPS = 1;

const ICMP = {
  IPv4: { protocol: 1, request: 8, reply: 0 },
  IPv6: { protocol: 58, request: 128, reply: 129 },
} as const;
const ECHO_LENGTH = 8;

/**
 * The addresses and numbers that identify one check of a host. The TCP SYN uses all of them. The
 * echo request uses `sourcePort` as its identifier, and the low 16 bits of `sequence`.
 */
export type HostCheck = Pick<TcpAttempt, "source" | "target" | "sourcePort" | "sequence">;

/** Encodes the two Ethernet frames of a check: the echo request and the TCP SYN. */
export function encodeHostCheck(check: HostCheck, link: EthernetAddresses): Uint8Array[] {
  return [
    encodeEcho(check, link),
    encodeTcpFrame({ ...check, port: DISCARD_PORT, hops: HOPS }, SYN, link),
  ];
}

function encodeEcho(
  { source, target, sourcePort, sequence }: HostCheck,
  link: EthernetAddresses,
): Uint8Array {
  const { protocol, request } = ICMP[target.family];
  const payload = new ByteWriter(ECHO_LENGTH)
    .u8(request)
    .u8(0)
    .u16(0)
    .u16(sourcePort)
    .u16(sequence & 0xffff)
    .finish();
  setChecksum(payload, 2, echoChecksum(payload, source, target));
  return encodeIpFrame({ source, target, hops: HOPS, protocol, payload }, link);
}

/** The checksum of an echo request. Only ICMPv6 includes a pseudo-header (RFC 4443 §2.3). */
function echoChecksum(echo: Uint8Array, source: IpAddress, target: IpAddress): number {
  if (target.family === "IPv4") return internetChecksum(0, echo);
  const addresses = [ipAddressToBytes(source), ipAddressToBytes(target)];
  return internetChecksum(ECHO_LENGTH + ICMP.IPv6.protocol, ...addresses, echo);
}

/**
 * Decodes a host's answer to a check: an echo reply, an RST, or a SYN-ACK. Returns the host's IP
 * address as canonical text, or undefined for any other frame, including a malformed one.
 *
 * @param checkOf returns the check that was sent to an address, if there is one
 */
export function decodeHostAnswer(
  frame: Uint8Array,
  checkOf: (address: string) => HostCheck | undefined,
): string | undefined {
  return tryDecode(() => {
    const { source, protocol, rest } = decodeIpFrame(frame);
    const check = checkOf(source);
    if (check === undefined) return undefined;
    const icmp = ICMP[check.target.family];
    if (protocol !== icmp.protocol) return isTcpAnswer(frame, check) ? source : undefined;
    if (rest.u8() !== icmp.reply) return undefined;
    // Skip the ICMP code and the checksum.
    rest.skip(3);
    const isOurs = rest.u16() === check.sourcePort && rest.u16() === (check.sequence & 0xffff);
    return isOurs ? source : undefined;
  });
}

function isTcpAnswer(frame: Uint8Array, check: HostCheck): boolean {
  const attempts = new Map([[check.sourcePort, { ...check, port: DISCARD_PORT }]]);
  const kind = decodeTcpAnswer(frame, attempts)?.kind;
  return kind === "connected" || kind === "refused";
}
