/**
 * Encodes and decodes the messages of rtnetlink about interfaces, their addresses, and routes.
 * Everything is in host byte order, as in <linux/netlink.h> and <linux/rtnetlink.h> (rtnetlink(7)).
 * Unknown messages and attributes are ignored, because newer kernels add some.
 */

import {
  formatIpAddress,
  type IpAddress,
  ipAddressFromBytes,
  ipAddressToBytes,
} from "../../../lib/net/ip-address.ts";
import type { Link, OwnAddress } from "../../layer2/network-interface.ts";
import { type ByteOrder, ByteReader } from "../../wire/byte-reader.ts";
import { ByteWriter } from "../../wire/byte-writer.ts";
import { MAC_LENGTH, type MacAddress, macAddressFromBytes } from "../../wire/mac-address.ts";
import { AF_INET, AF_INET6 } from "../sockets/socket-address.ts";

/** Bytes of the header of each message: length, type, flags, sequence, port id. */
const HEADER_LENGTH = 16;
/** Bytes of `struct ifinfomsg`. */
const LINK_HEADER_LENGTH = 16;
/** Bytes of `struct ifaddrmsg`. */
const ADDRESS_HEADER_LENGTH = 8;
/** Bytes of `struct rtmsg`. */
const ROUTE_HEADER_LENGTH = 12;
const ATTRIBUTE_HEADER_LENGTH = 4;
const ALIGNMENT = 4;

const NLMSG_NOOP = 1;
const NLMSG_ERROR = 2;
const NLMSG_DONE = 3;
const NLMSG_OVERRUN = 4;
const RTM_NEWLINK = 16;
const RTM_DELLINK = 17;
const RTM_GETLINK = 18;
const RTM_NEWADDR = 20;
const RTM_DELADDR = 21;
const RTM_GETADDR = 22;
const RTM_NEWROUTE = 24;
const RTM_GETROUTE = 26;
/** The flag that marks a message as a request to the kernel. */
const NLM_F_REQUEST = 0x001;
const NLM_F_ACK = 0x004;
/** Flags of a request for everything (NLM_F_ROOT and NLM_F_MATCH). */
const NLM_F_DUMP = 0x300;
/** The kernel sets this flag if the list changed during the dump. */
const NLM_F_DUMP_INTR = 0x010;
const IFLA_ADDRESS = 1;
const IFLA_IFNAME = 3;
const IFLA_MASTER = 10;
const IFLA_WIRELESS = 11;
const IFLA_LINKINFO = 18;
/** The attribute inside IFLA_LINKINFO with the kind of a virtual interface, such as "bridge". */
const IFLA_INFO_KIND = 1;
const IFA_ADDRESS = 1;
const IFA_LOCAL = 2;
const RTA_DST = 1;
const RTA_OIF = 4;
const AF_BRIDGE = 7;

const IFF_UP = 0x1;
const IFF_BROADCAST = 0x2;
const IFF_NOARP = 0x80;
const IFF_LOWER_UP = 0x10000;

/** Multicast group of link changes: RTMGRP_LINK. */
export const LINK_GROUP = 1;
/** Multicast group of changes of IPv4 addresses: RTMGRP_IPV4_IFADDR. */
export const IPV4_ADDRESS_GROUP = 0x10;
/** Multicast group of changes of IPv6 addresses: RTMGRP_IPV6_IFADDR. */
export const IPV6_ADDRESS_GROUP = 0x100;

/** An IP address, and the index of the interface that has it. */
export interface InterfaceAddress extends OwnAddress {
  readonly interfaceIndex: number;
}

/** A decoded message from the kernel: an event, or a part of the answer to a request. */
export type NetlinkMessage =
  | { readonly kind: "link"; readonly link: Link }
  | { readonly kind: "linkRemoved"; readonly index: number }
  | { readonly kind: "address" | "addressRemoved"; readonly address: InterfaceAddress }
  /** The answer to a route lookup: the interface through which the route leaves. */
  | { readonly kind: "route"; readonly interfaceIndex: number | undefined }
  /** The end of a dump, which is the full list of interfaces or addresses. */
  | { readonly kind: "done" }
  /** The acknowledgment of a request. errno is 0 if the request succeeded. */
  | { readonly kind: "error"; readonly errno: number }
  /**
   * Messages were lost, or a change interrupted a dump, which may now lack a link. Request
   * everything again.
   */
  | { readonly kind: "overrun" };

/** Requests all links. Shape: 32 bytes. */
export function encodeLinkDumpRequest(sequence: number, order: ByteOrder): Uint8Array {
  return encodeRequest(RTM_GETLINK, LINK_HEADER_LENGTH, sequence, order);
}

/** Requests all addresses. Shape: 24 bytes. */
export function encodeAddressDumpRequest(sequence: number, order: ByteOrder): Uint8Array {
  return encodeRequest(RTM_GETADDR, ADDRESS_HEADER_LENGTH, sequence, order);
}

/** Requests nothing but an acknowledgment. Shape: 16 bytes. */
export function encodeAckRequest(order: ByteOrder): Uint8Array {
  return encodeRequest(NLMSG_NOOP, 0, 0, order, NLM_F_ACK);
}

/** By default, requests a full list. The zeros of the body select all families (AF_UNSPEC). */
function encodeRequest(
  type: number,
  bodyLength: number,
  sequence: number,
  order: ByteOrder,
  flag = NLM_F_DUMP,
): Uint8Array {
  const length = HEADER_LENGTH + bodyLength;
  const flags = NLM_F_REQUEST | flag;
  const writer = new ByteWriter(length, order);
  writer.u32(length).u16(type).u16(flags).u32(sequence).u32(0);
  return writer.bytes(new Uint8Array(bodyLength)).finish();
}

/** Requests the route to an address. Shape: 36 bytes for IPv4, and 48 for IPv6. */
export function encodeRouteRequest(destination: IpAddress, order: ByteOrder): Uint8Array {
  const address = ipAddressToBytes(destination);
  const attributeLength = ATTRIBUTE_HEADER_LENGTH + address.length;
  const length = HEADER_LENGTH + ROUTE_HEADER_LENGTH + attributeLength;
  const writer = new ByteWriter(length, order);
  writer.u32(length).u16(RTM_GETROUTE).u16(NLM_F_REQUEST).u32(0).u32(0);
  writer.u8(destination.family === "IPv4" ? AF_INET : AF_INET6).u8(8 * address.length);
  writer.u16(0).u32(0).u32(0);
  return writer.u16(attributeLength).u16(RTA_DST).bytes(address).finish();
}

/**
 * Decodes the result of one `recv`: any number of messages, each padded to 4 bytes. Skips the
 * addresses of interfaces for which `isIgnored` returns true.
 *
 * @throws DecodeError when a length is wrong.
 */
export function decodeNetlinkMessages(
  bytes: Uint8Array,
  order: ByteOrder,
  isIgnored: (interfaceIndex: number) => boolean = () => false,
): NetlinkMessage[] {
  const messages: NetlinkMessage[] = [];
  const reader = new ByteReader(bytes, { clause: "netlink(7)", order });
  while (reader.remaining >= HEADER_LENGTH) {
    const length = reader.u32();
    if (length < HEADER_LENGTH) {
      throw reader.error(`message of ${length} bytes is shorter than its header`);
    }
    const type = reader.u16();
    const flags = reader.u16();
    reader.skip(HEADER_LENGTH - 8);
    if ((flags & NLM_F_DUMP_INTR) !== 0) messages.push({ kind: "overrun" });
    const message = decodeBody(type, reader.within(length - HEADER_LENGTH), isIgnored);
    if (message !== undefined) messages.push(message);
    reader.skip(Math.min(padding(length), reader.remaining));
  }
  if (reader.remaining > 0) throw reader.error("rest is shorter than a header");
  return messages;
}

function decodeBody(
  type: number,
  body: ByteReader,
  isIgnored: (interfaceIndex: number) => boolean,
): NetlinkMessage | undefined {
  switch (type) {
    case RTM_NEWLINK:
    case RTM_DELLINK:
      return decodeLink(type, body);
    case RTM_NEWADDR:
    case RTM_DELADDR:
      return decodeAddress(type, body, isIgnored);
    case RTM_NEWROUTE:
      return decodeRoute(body);
    case NLMSG_DONE:
      return { kind: "done" };
    case NLMSG_OVERRUN:
      return { kind: "overrun" };
    case NLMSG_ERROR:
      // The field is a negative errno.
      return { kind: "error", errno: -(body.u32() | 0) | 0 };
    default:
      return undefined;
  }
}

function decodeLink(type: number, body: ByteReader): NetlinkMessage | undefined {
  const family = body.u8();
  body.skip(3);
  const index = body.u32();
  const flags = body.u32();
  body.skip(4);
  // A bridge uses the same message for the forwarding state of its ports. The link itself doesn't
  // change then.
  if (family === AF_BRIDGE) return undefined;
  if (type === RTM_DELLINK) return { kind: "linkRemoved", index };
  const { name, isWirelessEvent, ...optional } = decodeAttributes(body);
  // Wireless extensions send a similar message that contains little more than a name.
  if (isWirelessEvent === true) return undefined;
  if (name === undefined) throw body.error("link without a name", "rtnetlink(7)");
  return {
    kind: "link",
    link: {
      index,
      name,
      up: (flags & IFF_UP) !== 0,
      carrier: (flags & IFF_LOWER_UP) !== 0,
      broadcast: (flags & IFF_BROADCAST) !== 0,
      noArp: (flags & IFF_NOARP) !== 0,
      ...optional,
    },
  };
}

function decodeAddress(
  type: number,
  body: ByteReader,
  isIgnored: (interfaceIndex: number) => boolean,
): NetlinkMessage | undefined {
  const family = body.u8();
  const prefixLength = body.u8();
  body.skip(2);
  const interfaceIndex = body.u32();
  const isIp = family === AF_INET || family === AF_INET6;
  if (!isIp || isIgnored(interfaceIndex)) return undefined;
  const length = family === AF_INET ? 4 : 16;
  let local: string | undefined;
  let other: string | undefined;
  forEachAttribute(body, (attribute, value) => {
    const isAddress = attribute === IFA_LOCAL || attribute === IFA_ADDRESS;
    if (!isAddress || value.remaining !== length) return;
    const text = formatIpAddress(ipAddressFromBytes(value.bytes(length)));
    if (attribute === IFA_LOCAL) local = text;
    else other = text;
  });
  if (prefixLength > length * 8) throw body.error(`prefix of ${prefixLength} bits`, "rtnetlink(7)");
  // On point-to-point links, IFA_ADDRESS is the address of the other end. On other links, IPv6
  // omits IFA_LOCAL.
  const address = local ?? (family === AF_INET6 ? other : undefined);
  if (address === undefined) return undefined;
  return {
    kind: type === RTM_NEWADDR ? "address" : "addressRemoved",
    address: { interfaceIndex, address, prefixLength },
  };
}

function decodeRoute(body: ByteReader): NetlinkMessage {
  body.skip(ROUTE_HEADER_LENGTH);
  let interfaceIndex: number | undefined;
  forEachAttribute(body, (type, value) => {
    if (type === RTA_OIF) interfaceIndex = value.u32();
  });
  return { kind: "route", interfaceIndex };
}

interface LinkAttributes {
  name?: string;
  mac?: MacAddress;
  driver?: string;
  master?: number;
  isWirelessEvent?: boolean;
}

function decodeAttributes(body: ByteReader): LinkAttributes {
  const found: LinkAttributes = {};
  forEachAttribute(body, (type, value) => {
    if (type === IFLA_IFNAME) {
      found.name = decodeText(value);
    } else if (type === IFLA_LINKINFO) {
      forEachAttribute(value, (nested, text) => {
        if (nested === IFLA_INFO_KIND) found.driver = decodeText(text);
      });
    } else if (type === IFLA_ADDRESS && value.remaining === MAC_LENGTH) {
      found.mac = macAddressFromBytes(value.bytes(MAC_LENGTH));
    } else if (type === IFLA_MASTER) {
      found.master = value.u32();
    } else if (type === IFLA_WIRELESS) {
      found.isWirelessEvent = true;
    }
  });
  return found;
}

function decodeText(value: ByteReader): string {
  return new TextDecoder().decode(value.bytes(value.remaining)).replace(/\0.*$/s, "");
}

/**
 * Calls `visit` with each attribute in the rest of a message.
 *
 * @throws DecodeError when a length is wrong
 */
function forEachAttribute(
  body: ByteReader,
  visit: (type: number, value: ByteReader) => void,
): void {
  while (body.remaining >= ATTRIBUTE_HEADER_LENGTH) {
    const length = body.u16();
    if (length < ATTRIBUTE_HEADER_LENGTH) {
      throw body.error(`attribute of ${length} bytes is shorter than its header`, "rtnetlink(7)");
    }
    const type = body.u16();
    visit(type, body.within(length - ATTRIBUTE_HEADER_LENGTH));
    body.skip(Math.min(padding(length), body.remaining));
  }
}

function padding(length: number): number {
  return (ALIGNMENT - (length % ALIGNMENT)) % ALIGNMENT;
}
