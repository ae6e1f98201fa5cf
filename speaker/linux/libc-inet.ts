/** The functions of libc for IP sockets. Every function fails as SysError. */

import { familyOf } from "../../lib/net/ip-address.ts";
import { ByteWriter } from "../wire/byte-writer.ts";
import {
  checkErrno,
  checkRead,
  closeOnError,
  errnoName,
  hostByteOrder,
  lastErrno,
  libc,
  MSG_DONTWAIT,
  SOCK_FLAGS,
  SOCK_RAW,
  SOL_SOCKET,
} from "./libc.ts";
import {
  decodeSocketAddress,
  encodeSocketAddress,
  familyNumber,
  type IpEndpoint,
  type ReceivedDatagram,
  SOCKADDR_IN6_LENGTH,
} from "./sockets/socket-address.ts";
import { SysError } from "./sys-error.ts";

/** This and the following numbers are Linux's. See socket(2), ip(7), ipv6(7), and tcp(7). */
const SOCK_STREAM = 1;
const SOCK_DGRAM = 2;
const SOCKET_TYPES = { tcp: SOCK_STREAM, udp: SOCK_DGRAM, icmp: SOCK_RAW } as const;
const IPPROTO_IP = 0;
const IPPROTO_ICMP = 1;
const IPPROTO_TCP = 6;
const IPPROTO_IPV6 = 41;
const IPPROTO_ICMPV6 = 58;
const SO_ERROR = 4;
const SO_LINGER = 13;
const SO_BINDTODEVICE = 25;
const IP_TOS = 1;
const IP_TTL = 2;
const IPV6_UNICAST_HOPS = 16;
const IPV6_JOIN_GROUP = 20;
const IPV6_LEAVE_GROUP = 21;
const IPV6_V6ONLY = 26;
const IPV6_TCLASS = 67;
/** Bytes of `struct ipv6_mreq`: the group, and the interface's index. */
const IPV6_MREQ_LENGTH = 20;
const TCP_NODELAY = 1;
const MAX_TTL = 255;
/** The DSCP for network control. RFC 4594 section 3.1. */
const CLASS_SELECTOR_6 = 0xc0;

const yes = Int32Array.of(1);
/**
 * The buffers for the results of system calls. All calls reuse them, which is safe because a thread
 * makes one call at a time, and each thread has its own copy.
 */
const nameBuffer = new Uint8Array(SOCKADDR_IN6_LENGTH);
const nameLength = new Uint32Array(1);
const integer = new Int32Array(1);

/**
 * Opens a socket of the address's family. Non-blocking.
 *
 * @throws SysError EPERM for "icmp" without CAP_NET_RAW, EMFILE
 */
export function openIpDescriptor(address: string, kind: "udp" | "tcp" | "icmp"): number {
  const isIpv6 = familyOf(address) === "IPv6";
  const type = SOCKET_TYPES[kind];
  const icmpProtocol = isIpv6 ? IPPROTO_ICMPV6 : IPPROTO_ICMP;
  const protocol = kind === "icmp" ? icmpProtocol : 0;
  const fd = checkErrno(
    "socket",
    libc().socket(familyNumber(address), type | SOCK_FLAGS, protocol),
  );
  closeOnError(fd, () => {
    // Make "::" mean IPv6 only, whatever the host's default is.
    if (isIpv6 && kind !== "icmp") {
      setOption(fd, { level: IPPROTO_IPV6, name: IPV6_V6ONLY, value: yes });
    }
    if (kind === "tcp") setOption(fd, { level: IPPROTO_TCP, name: TCP_NODELAY, value: yes });
  });
  return fd;
}

interface SocketOption {
  readonly level: number;
  readonly name: number;
  readonly value: Int32Array | Uint8Array;
}

/** Sets any option of a socket. */
export function setOption(fd: number, { level, name, value }: SocketOption): void {
  checkErrno("setsockopt", libc().setsockopt(fd, level, name, value, value.byteLength));
}

/**
 * Joins or leaves an IPv6 multicast group on an interface. Closing the socket also leaves the
 * group. The kernel reports the change to the network (MLD, RFC 3810). `group` has 16 bytes.
 *
 * @throws SysError ENODEV if the interface is missing or has no IPv6, EADDRINUSE if the socket has
 *   joined already, ENOBUFS if it has no room, EADDRNOTAVAIL if it hasn't joined
 */
export function changeIpv6Group(
  fd: number,
  change: "join" | "leave",
  options: { readonly interfaceIndex: number; readonly group: Uint8Array },
): void {
  const request = new ByteWriter(IPV6_MREQ_LENGTH, hostByteOrder)
    .bytes(options.group)
    .u32(options.interfaceIndex)
    .finish();
  const name = change === "join" ? IPV6_JOIN_GROUP : IPV6_LEAVE_GROUP;
  checkErrno("setsockopt", libc().setsockopt(fd, IPPROTO_IPV6, name, request, request.length));
}

/** Restricts a socket to one interface or VRF. */
export function bindToDevice(fd: number, device: string): void {
  const value = new TextEncoder().encode(`${device}\0`);
  setOption(fd, { level: SOL_SOCKET, name: SO_BINDTODEVICE, value });
}

/**
 * Prepares a socket to `address` for a routing protocol. Routers with TTL security accept only TTL
 * 255 (RFC 5082, RFC 5881 section 5). The DSCP keeps a congested link from looking like a failure.
 */
export function markAsNetworkControl(fd: number, address: string): void {
  const { level, ttl, trafficClass } =
    familyOf(address) === "IPv4"
      ? { level: IPPROTO_IP, ttl: IP_TTL, trafficClass: IP_TOS }
      : { level: IPPROTO_IPV6, ttl: IPV6_UNICAST_HOPS, trafficClass: IPV6_TCLASS };
  setOption(fd, { level, name: ttl, value: Int32Array.of(MAX_TTL) });
  setOption(fd, { level, name: trafficClass, value: Int32Array.of(CLASS_SELECTOR_6) });
}

/** Makes `close` send a reset and drop all data at once. */
export function setResetOnClose(fd: number): void {
  setOption(fd, { level: SOL_SOCKET, name: SO_LINGER, value: Int32Array.of(1, 0) });
}

/**
 * Binds a socket to a local address and port.
 *
 * @throws SysError EADDRINUSE, EADDRNOTAVAIL, EACCES
 */
export function bindIp(fd: number, endpoint: IpEndpoint): void {
  const address = encodeSocketAddress(endpoint, hostByteOrder);
  checkErrno("bind", libc().bind(fd, address, address.length));
}

/** The address that the socket is bound to. */
export function localEndpoint(fd: number): IpEndpoint {
  nameLength[0] = nameBuffer.length;
  checkErrno("getsockname", libc().getsockname(fd, nameBuffer, nameLength));
  return decodeNameBuffer();
}

function decodeNameBuffer(): IpEndpoint {
  return decodeSocketAddress(nameBuffer.subarray(0, nameLength[0]), hostByteOrder);
}

/**
 * Starts to connect. `connectionState` returns the result.
 *
 * @throws SysError ENETUNREACH, or ECONNREFUSED if the host refuses at once
 */
export function connectIp(fd: number, endpoint: IpEndpoint): void {
  const address = encodeSocketAddress(endpoint, hostByteOrder);
  if (libc().connect(fd, address, address.length) === 0) return;
  const code = lastErrno();
  if (code !== "EINPROGRESS" && code !== "EINTR") throw new SysError({ code, syscall: "connect" });
}

/**
 * Whether the connection that `connectIp` has started is still pending, or is established.
 *
 * @throws SysError if the connection has failed. The kernel reports each error only once.
 */
export function connectionState(fd: number): "pending" | "connected" {
  nameLength[0] = integer.byteLength;
  checkErrno("getsockopt", libc().getsockopt(fd, SOL_SOCKET, SO_ERROR, integer, nameLength));
  const errno = integer[0] ?? 0;
  if (errno !== 0) throw new SysError({ code: errnoName(errno), syscall: "connect" });
  nameLength[0] = nameBuffer.length;
  if (libc().getpeername(fd, nameBuffer, nameLength) === 0) return "connected";
  const code = lastErrno();
  if (code === "ENOTCONN") return "pending";
  throw new SysError({ code, syscall: "getpeername" });
}

/**
 * Sends one datagram without waiting.
 *
 * @throws SysError (EAFNOSUPPORT for an address of the other family, EMSGSIZE,
 * ENETUNREACH, EAGAIN)
 */
export function sendToIp(fd: number, bytes: Uint8Array, endpoint: IpEndpoint): void {
  const address = encodeSocketAddress(endpoint, hostByteOrder);
  checkErrno(
    "sendto",
    libc().sendto(fd, bytes, bytes.length, MSG_DONTWAIT, address, address.length),
  );
}

/** Receives one datagram, truncated to the length of `buffer`. Undefined if none is waiting. */
export function receiveFromIp(fd: number, buffer: Uint8Array): ReceivedDatagram | undefined {
  nameLength[0] = nameBuffer.length;
  const result = libc().recvfrom(fd, buffer, buffer.length, MSG_DONTWAIT, nameBuffer, nameLength);
  const length = checkRead("recvfrom", result);
  return length === undefined ? undefined : { length, ...decodeNameBuffer() };
}
