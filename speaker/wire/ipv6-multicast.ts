/**
 * The IPv6 multicast addresses of neighbor discovery, and their Ethernet addresses. RFC 4291 §2.7,
 * RFC 2464 §7.
 */

import { type IpAddress, ipAddressToBytes, parseIpAddress } from "../../lib/net/ip-address.ts";
import { type MacAddress, macAddressFromBytes } from "./mac-address.ts";

/** The multicast group of all IPv6 hosts on the link. */
export const ALL_NODES: IpAddress = parseIpAddress("ff02::1");

/** The prefix of solicited-node groups. A group ends with the last 24 bits of its address. */
const SOLICITED_NODE_PREFIX = parseIpAddress("ff02::1:ff00:0").value;
const SOLICITED_NODE_BITS = 0xffffffn;

/**
 * The solicited-node group of an address. There are 2^24 groups, so several addresses share one.
 * RFC 4291 §2.7.1.
 */
export function solicitedNodeGroup(address: IpAddress): IpAddress {
  return { family: "IPv6", value: SOLICITED_NODE_PREFIX | (address.value & SOLICITED_NODE_BITS) };
}

/**
 * The destination MAC address of frames to an IPv6 multicast group: 33:33 and the last four bytes
 * of the group. RFC 2464 §7.
 */
export function multicastMac(group: IpAddress): MacAddress {
  return macAddressFromBytes(Uint8Array.of(0x33, 0x33, ...ipAddressToBytes(group).subarray(12)));
}

/** Whether the address is a multicast address: ff00::/8. */
export function isMulticast(address: IpAddress): boolean {
  return address.family === "IPv6" && address.value >> 120n === 0xffn;
}

/** Whether the address is link-local: fe80::/10. RFC 4291 §2.5.6. */
export function isLinkLocal(address: IpAddress): boolean {
  return address.family === "IPv6" && address.value >> 118n === 0x3fan;
}
