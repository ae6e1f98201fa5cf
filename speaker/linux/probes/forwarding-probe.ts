/**
 * The forwarding probe finds out whether this node already forwards the traffic of a Service, which
 * is kube-proxy's work. It sends the first packet of a connection to the interface `lo`, and checks
 * whether kube-proxy's rules have replaced the destination with a pod (DNAT). With iptables and
 * nftables, the packet never leaves the node. IPVS sends the packet on to a pod. No program
 * receives the packet, because its checksum is wrong.
 */

import {
  AddressError,
  familyOf,
  ipAddressToBytes,
  parseIpAddress,
} from "../../../lib/net/ip-address.ts";
import { systemRandom } from "../../../lib/runtime/random.ts";
import { ByteWriter } from "../../wire/byte-writer.ts";
import { RST, SYN } from "../../wire/tcp-frame.ts";
import { bindToDevice, sendToIp, setOption } from "../libc-inet.ts";
import {
  checkErrno,
  close,
  libc,
  MSG_DONTWAIT,
  SOCK_FLAGS,
  SOCK_RAW,
  SOL_SOCKET,
} from "../libc.ts";
import { familyNumber } from "../sockets/socket-address.ts";
import { SysError } from "../sys-error.ts";

/**
 * A connection that a client could make to a Service's `address` and `port`. Both addresses have
 * the same family.
 */
export interface ClientConnection {
  readonly protocol: "TCP" | "UDP";
  /** The client's IP address. */
  readonly from: string;
  readonly address: string;
  readonly port: number;
}

const IPPROTO_TCP = 6;
const IPPROTO_UDP = 17;
const IPPROTO_IPV6 = 41;
const IPPROTO_RAW = 255;
const IPV6_HDRINCL = 36;
const SO_TIMESTAMPING = 37;
/**
 * Gives the socket a copy of each packet that leaves, as it is after all rules. The copy is in the
 * socket's error queue.
 */
const SOF_TIMESTAMPING_TX_SCHED = 1 << 8;
const MSG_ERRQUEUE = 0x2000;
/**
 * The offset of the destination address in the copy of a packet: 14 bytes of Ethernet header, plus
 * 16 bytes of the IPv4 header or 24 of the IPv6 header.
 */
const COPIED_DESTINATION = { IPv4: 30, IPv6: 38 } as const;

const MAX_PACKET_BYTES = 60;
const WRONG_CHECKSUM = 0x5555;
/**
 * The errors for an IPv6 packet whose new destination has no route on `lo`, or a route that refuses
 * the packet. They show that a rule has replaced the destination.
 */
const NO_ROUTE: readonly string[] = ["ENETUNREACH", "EHOSTUNREACH", "EINVAL", "EACCES"];
/**
 * The error for a packet that a rule has dropped, such as the rule of a NetworkPolicy. It counts as
 * forwarded, because waiting wouldn't change the result.
 */
const FILTERED = "EPERM";

/**
 * Whether this node forwards such a connection. Takes some microseconds. Undefined if the probe
 * can't tell, for example because the kernel refuses its socket. Needs CAP_NET_RAW.
 */
export function isForwarded(connection: ClientConnection): boolean | undefined {
  try {
    const fd = checkErrno(
      "socket",
      libc().socket(familyNumber(connection.address), SOCK_RAW | SOCK_FLAGS, IPPROTO_RAW),
    );
    try {
      return probe(fd, connection);
    } finally {
      close(fd);
    }
  } catch (error) {
    if (error instanceof SysError || error instanceof AddressError) return undefined;
    throw error;
  }
}

function probe(fd: number, connection: ClientConnection): boolean | undefined {
  const { address, protocol } = connection;
  const isIpv6 = familyOf(address) === "IPv6";
  bindToDevice(fd, "lo");
  if (isIpv6) setOption(fd, { level: IPPROTO_IPV6, name: IPV6_HDRINCL, value: Int32Array.of(1) });
  setOption(fd, {
    level: SOL_SOCKET,
    name: SO_TIMESTAMPING,
    value: Int32Array.of(SOF_TIMESTAMPING_TX_SCHED),
  });
  // IPv6 has no route through `lo` to other addresses. So the packet goes to this node, with
  // another address in its header.
  const to = isIpv6 ? "::1" : address;
  // Conntrack remembers the NAT decision for a connection, so each probe uses another port.
  const clientPort = 20_000 + Math.floor(systemRandom.next() * 40_000);
  const failure = trySend(fd, encode(connection, clientPort, SYN), to);
  let result: boolean | undefined;
  if (failure === undefined) result = hasNewDestination(fd, address);
  else if (failure === FILTERED || (isIpv6 && NO_ROUTE.includes(failure))) result = true;
  // Send a reset, so that conntrack drops the entry of the probe.
  if (protocol === "TCP") trySend(fd, encode(connection, clientPort, RST), to);
  return result;
}

/** Sends the packet. Returns the name of the errno if that fails, and otherwise undefined. */
function trySend(fd: number, packet: Uint8Array, address: string): string | undefined {
  try {
    sendToIp(fd, packet, { address, port: 0 });
    return undefined;
  } catch (error) {
    if (!(error instanceof SysError)) throw error;
    return error.code;
  }
}

/** Whether the kernel's copy of the last packet has a destination other than `address`. */
function hasNewDestination(fd: number, address: string): boolean {
  const at = COPIED_DESTINATION[familyOf(address)];
  const bytes = ipAddressToBytes(parseIpAddress(address));
  const copy = new Uint8Array(at + bytes.length);
  const length = libc().recv(fd, copy, copy.length, MSG_DONTWAIT | MSG_ERRQUEUE);
  return length === copy.length && bytes.some((byte, index) => byte !== copy[at + index]);
}

/**
 * An IP packet (RFC 791, RFC 8200) with a TCP header (RFC 9293), or an empty
 * UDP datagram (RFC 768).
 */
function encode(
  { protocol, from, address, port }: ClientConnection,
  clientPort: number,
  flags: number,
): Uint8Array {
  const source = ipAddressToBytes(parseIpAddress(from));
  const destination = ipAddressToBytes(parseIpAddress(address));
  if (source.length !== destination.length) {
    throw new AddressError(`${from} and ${address} have different families`);
  }
  const number = protocol === "TCP" ? IPPROTO_TCP : IPPROTO_UDP;
  const length = protocol === "TCP" ? 20 : 8;
  const packet = new ByteWriter(MAX_PACKET_BYTES);
  // For IPv4, the kernel fills in the length and the checksum of the header.
  if (source.length === 4) packet.u32(0x4500_0000).u32(0).u8(64).u8(number).u16(0);
  else packet.u32(0x6000_0000).u16(length).u8(number).u8(64);
  packet.bytes(source).bytes(destination).u16(clientPort).u16(port);
  if (protocol === "UDP") return packet.u16(length).u16(WRONG_CHECKSUM).finish();
  return packet
    .u32(0)
    .u32(0)
    .u8(5 << 4)
    .u8(flags)
    .u16(0xffff)
    .u16(WRONG_CHECKSUM)
    .u16(0)
    .finish();
}
