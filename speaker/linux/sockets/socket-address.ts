/** IPv4 and IPv6 socket addresses, as text and in the kernel's format. ip(7), ipv6(7). */

import {
  AddressError,
  familyOf,
  formatIpAddress,
  ipAddressFromBytes,
  ipAddressToBytes,
  type IpFamily,
  parseIpAddress,
} from "../../../lib/net/ip-address.ts";
import { type ByteOrder, ByteReader } from "../../wire/byte-reader.ts";
import { ByteWriter } from "../../wire/byte-writer.ts";
import { SysError } from "../sys-error.ts";

/** A socket address. `address` is canonical (RFC 5952). With port 0, the kernel picks one. */
export interface IpEndpoint {
  readonly address: string;
  readonly port: number;
}

/**
 * The number of bytes of a received datagram that were copied, and the address and port of its
 * sender.
 */
export interface ReceivedDatagram extends IpEndpoint {
  readonly length: number;
}

/** Linux's address family for IPv4. */
export const AF_INET = 2;
/** Linux's address family for IPv6. */
export const AF_INET6 = 10;
/** Bytes of `struct sockaddr_in`. */
const SOCKADDR_IN_LENGTH = 16;
/** Bytes of `struct sockaddr_in6`. A buffer of this size has room for either family. */
export const SOCKADDR_IN6_LENGTH = 28;

/** The address family of an IP address, as the kernel's constant: `AF_INET` or `AF_INET6`. */
export function familyNumber(address: string): number {
  return familyOf(address) === "IPv4" ? AF_INET : AF_INET6;
}

/**
 * Encodes an endpoint. Shape: 16 bytes for IPv4, 28 for IPv6. Flow label and scope are 0, so
 * link-local addresses don't work. The family is in host byte order, everything else in network
 * byte order.
 *
 * @throws SysError EINVAL when the address or the port is invalid. Both can come from a peer.
 */
export function encodeSocketAddress(endpoint: IpEndpoint, order: ByteOrder): Uint8Array {
  const { family, bytes } = addressBytes(endpoint);
  const writer = new ByteWriter(
    family === "IPv4" ? SOCKADDR_IN_LENGTH : SOCKADDR_IN6_LENGTH,
    "big",
  );
  const number = family === "IPv4" ? AF_INET : AF_INET6;
  writer.u16(order === "little" ? number << 8 : number).u16(endpoint.port);
  if (family === "IPv4") return writer.bytes(bytes).align(SOCKADDR_IN_LENGTH).finish();
  return writer.u32(0).bytes(bytes).u32(0).finish();
}

function addressBytes({ address, port }: IpEndpoint): {
  readonly family: IpFamily;
  readonly bytes: Uint8Array;
} {
  if (!Number.isInteger(port) || port < 0 || port > 0xffff) {
    throw new SysError({ code: "EINVAL", syscall: "sockaddr", detail: `port ${port}` });
  }
  try {
    const parsed = parseIpAddress(address);
    return { family: parsed.family, bytes: ipAddressToBytes(parsed) };
  } catch (error) {
    if (!(error instanceof AddressError)) throw error;
    throw new SysError({
      code: "EINVAL",
      syscall: "sockaddr",
      detail: error.message,
      cause: error,
    });
  }
}

/**
 * Decodes an endpoint from the kernel.
 *
 * @throws DecodeError when the bytes are too short, or the family is neither IPv4 nor IPv6.
 */
export function decodeSocketAddress(bytes: Uint8Array, order: ByteOrder): IpEndpoint {
  const reader = new ByteReader(bytes, { clause: "ip(7)" });
  const raw = reader.u16();
  const family = order === "little" ? raw >> 8 : raw;
  const port = reader.u16();
  if (family !== AF_INET && family !== AF_INET6) throw reader.error(`address family ${family}`);
  if (family === AF_INET6) reader.skip(4);
  return {
    address: formatIpAddress(ipAddressFromBytes(reader.bytes(family === AF_INET ? 4 : 16))),
    port,
  };
}
