/**
 * UDP sockets for BFD (RFC 5881, RFC 5883). One socket receives the packets of all peers with their
 * TTL, and each session sends from a socket of its own.
 */

import { networkInterfaces } from "node:os";
import {
  familyOf,
  type IpFamily,
  parseCidr,
  parseIpAddress,
  rangeContains,
} from "../../../lib/net/ip-address.ts";
import { ByteReader } from "../../wire/byte-reader.ts";
import {
  bindIp,
  bindToDevice,
  markAsNetworkControl,
  openIpDescriptor,
  sendToIp,
  setOption,
} from "../libc-inet.ts";
import {
  allocateFixed,
  checkRead,
  close,
  closeOnError,
  hostByteOrder,
  libc,
  MSG_DONTWAIT,
  SOL_SOCKET,
} from "../libc.ts";
import { SysError } from "../sys-error.ts";
import { decodeSocketAddress, type IpEndpoint, SOCKADDR_IN6_LENGTH } from "./socket-address.ts";

/** A UDP socket that receives the BFD packets of all peers on one port. */
export interface BfdReceiver {
  /** The file descriptor to wait for. */
  readonly fd: number;
  /**
   * Reads the next packet, truncated to `MAX_PACKET_BYTES`. Undefined if none is waiting.
   *
   * @throws SysError
   */
  receive(): ReceivedBfdPacket | undefined;
  close(): void;
}

/** The IP family, the UDP port, and the VRF (`device`) on which a socket receives BFD packets. */
export interface BfdListener {
  readonly family: IpFamily;
  readonly port: number;
  readonly device: string | undefined;
}

/** An undecoded BFD packet, with its sender and its TTL. */
export interface ReceivedBfdPacket {
  /**
   * The address of the sender, canonical text. A link-local one has its interface, as in
   * "fe80::1%eth0".
   */
  readonly from: string;
  /** TTL or hop limit. Senders start with 255, and each router subtracts 1. */
  readonly ttl: number;
  readonly bytes: Uint8Array;
}

/** The UDP socket from which one BFD session sends to its peer. */
export interface BfdSender {
  /**
   * Sends without waiting.
   *
   * @throws SysError (ENETUNREACH, ENOBUFS, EAGAIN, EPERM)
   */
  send(bytes: Uint8Array): void;
  close(): void;
}

/**
 * The peer to which a session sends, and the source to use. A link-local `address` needs its
 * interface, as in "fe80::1%eth0".
 */
export interface BfdTarget extends IpEndpoint {
  /**
   * The source of the packets, which must be an address of this node. If undefined, the kernel
   * chooses one.
   */
  readonly sourceAddress: string | undefined;
  /** The packets use this interface or VRF only. */
  readonly device: string | undefined;
}

const SO_REUSEPORT = 15;
const IPPROTO_IP = 0;
const IP_RECVTTL = 12;
const IPPROTO_IPV6 = 41;
const IPV6_RECVHOPLIMIT = 51;
const RECEIVE_TTL = {
  IPv4: { level: IPPROTO_IP, name: IP_RECVTTL },
  IPv6: { level: IPPROTO_IPV6, name: IPV6_RECVHOPLIMIT },
} as const;
/** The allowed source ports. RFC 5881 section 4. */
const FIRST_SOURCE_PORT = 49_152;
const LAST_SOURCE_PORT = 65_535;

/** The bytes that are kept of a received packet. Even one with authentication has at most 52. */
const MAX_PACKET_BYTES = 64;
/**
 * Offsets in the memory for recvmsg(2). It starts with `struct msghdr` as on 64-bit machines,
 * followed by `struct iovec`, the sender's address, the control message with the TTL, and the
 * packet.
 */
const IOVEC_AT = 56;
const NAME_AT = 72;
const CONTROL_AT = 104;
const CONTROL_LENGTH = 64;
const DATA_AT = CONTROL_AT + CONTROL_LENGTH;
/** `struct cmsghdr`: the length (64 bits), the level, and the type. The data follows. */
const CONTROL_HEADER_LENGTH = 16;

/**
 * Where `struct sockaddr_in6` has the index of the interface, in host byte order. The index is 0
 * unless the address is link-local.
 */
const SCOPE_AT = 24;
/** IFNAMSIZ. */
const INTERFACE_NAME_LENGTH = 16;

/** The memory for recvmsg(2). Each thread allocates it at its first call, and reuses it. */
let message: { readonly address: bigint; readonly memory: ArrayBuffer } | undefined;

/**
 * Opens a socket for the packets to one port of this node.
 *
 * @param others the open receivers of this program. They may have the same port in other VRFs.
 * @throws SysError EADDRINUSE if another program uses the port, ENODEV
 */
export function openBfdReceiver(
  { family, port, device }: BfdListener,
  others: readonly BfdReceiver[] = [],
): BfdReceiver {
  const address = family === "IPv4" ? "0.0.0.0" : "::";
  const fd = openIpDescriptor(address, "udp");
  closeOnError(fd, () => {
    setOption(fd, { ...RECEIVE_TTL[family], value: Int32Array.of(1) });
    if (device !== undefined) bindToDevice(fd, device);
    const own = [fd, ...others.map((other) => other.fd)];
    whileSharingPorts(own, () => bindIp(fd, { address, port }));
  });
  return { fd, receive: () => receiveWithTtl(fd), close: () => close(fd) };
}

/**
 * Calls `bind` while all these sockets have SO_REUSEPORT. A socket outside of all VRFs receives no
 * packets from a VRF, but it blocks the port there too, unless both sockets have the option. The
 * option is removed afterwards, because otherwise another program could bind the port, and take
 * packets away.
 */
function whileSharingPorts(fds: readonly number[], bind: () => void): void {
  const share = (value: 0 | 1): void => {
    for (const fd of fds) {
      setOption(fd, { level: SOL_SOCKET, name: SO_REUSEPORT, value: Int32Array.of(value) });
    }
  };
  share(1);
  try {
    bind();
  } finally {
    share(0);
  }
}

/**
 * Opens the socket of one session.
 *
 * @throws SysError EADDRNOTAVAIL for a source address that isn't on this node, ENODEV
 */
export function openBfdSender({
  address: target,
  port,
  sourceAddress,
  device,
}: BfdTarget): BfdSender {
  const [address = "", interfaceName] = target.split("%");
  const fd = openIpDescriptor(address, "udp");
  closeOnError(fd, () => {
    markAsNetworkControl(fd, address);
    const boundDevice = interfaceName ?? device;
    if (boundDevice !== undefined) bindToDevice(fd, boundDevice);
    bindToSourcePort(fd, sourceAddress ?? (familyOf(address) === "IPv4" ? "0.0.0.0" : "::"));
  });
  return { send: (bytes) => sendToIp(fd, bytes, { address, port }), close: () => close(fd) };
}

/**
 * Whether an address is on a network of this node, so that no router is in between. Undefined if
 * the kernel refuses the socket that reads the node's addresses.
 */
export function isOnOwnNetwork(address: string): boolean | undefined {
  const parsed = parseIpAddress(address);
  try {
    return Object.values(networkInterfaces()).some((all) =>
      all?.some(({ cidr }) => cidr !== null && rangeContains(parseCidr(cidr), parsed)),
    );
  } catch {
    return undefined;
  }
}

/** Binds to the first free source port. Each session needs a port of its own. */
function bindToSourcePort(fd: number, address: string): void {
  for (let port = FIRST_SOURCE_PORT; ; port++) {
    try {
      bindIp(fd, { address, port });
      return;
    } catch (error) {
      const isInUse = error instanceof SysError && error.code === "EADDRINUSE";
      if (!isInUse || port === LAST_SOURCE_PORT) throw error;
    }
  }
}

/** Receives a packet with recvmsg(2), because no other call gives the TTL. */
function receiveWithTtl(fd: number): ReceivedBfdPacket | undefined {
  message ??= allocateFixed(DATA_AT + MAX_PACKET_BYTES);
  const { address: start, memory } = message;
  // Fill in the header for every call, because the kernel overwrites its lengths.
  new BigUint64Array(memory, 0, 7).set([
    start + BigInt(NAME_AT),
    0n,
    start + BigInt(IOVEC_AT),
    1n,
    start + BigInt(CONTROL_AT),
    BigInt(CONTROL_LENGTH),
    0n,
  ]);
  new BigUint64Array(memory, IOVEC_AT, 2).set([start + BigInt(DATA_AT), BigInt(MAX_PACKET_BYTES)]);
  const nameLength = new Uint32Array(memory, 8, 1);
  nameLength[0] = SOCKADDR_IN6_LENGTH;
  const length = checkRead("recvmsg", libc().recvmsg(fd, new Uint8Array(memory), MSG_DONTWAIT));
  if (length === undefined) return undefined;
  const name = new Uint8Array(memory, NAME_AT, nameLength[0]);
  const { address } = decodeSocketAddress(name, hostByteOrder);
  const scope =
    name.length === SOCKADDR_IN6_LENGTH
      ? (new Uint32Array(memory, NAME_AT + SCOPE_AT, 1)[0] ?? 0)
      : 0;
  const from = scope === 0 ? address : `${address}%${interfaceNameOf(scope)}`;
  const control = new ByteReader(new Uint8Array(memory, CONTROL_AT, CONTROL_LENGTH), {
    clause: "cmsg(3)",
    order: hostByteOrder,
  });
  control.skip(CONTROL_HEADER_LENGTH);
  return { from, ttl: control.u32(), bytes: new Uint8Array(memory, DATA_AT, length).slice() };
}

/** The name of an interface, or its index if it no longer exists. */
function interfaceNameOf(index: number): string {
  return libc().indexToName(index, new Uint8Array(INTERFACE_NAME_LENGTH)) ?? String(index);
}
