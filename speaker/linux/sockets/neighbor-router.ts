/**
 * Finds the router on the other end of a link, for BGP sessions without a configured address
 * ("unnumbered"). Both ends learn the link-local address of the other one from router
 * advertisements. RFC 4861 sections 4.1, 4.2 and 6.
 */

import { parseIpAddress } from "../../../lib/net/ip-address.ts";
import { isLinkLocal } from "../../wire/ipv6-multicast.ts";
import { openIpDescriptor, receiveFromIp, sendToIp, setOption } from "../libc-inet.ts";
import { attachFilter, close, SOL_SOCKET } from "../libc.ts";
import { JUMP_IF_EQUAL, LOAD_BYTE, RETURN } from "./bpf.ts";

const IPPROTO_IPV6 = 41;
const IPV6_MULTICAST_HOPS = 18;
const IPV6_MULTICAST_LOOP = 19;
const SO_BINDTODEVICE = 25;
const ROUTER_SOLICITATION = 133;
const ROUTER_ADVERTISEMENT = 134;
const SOLICITATION_LENGTH = 8;
const ADVERTISEMENT_LENGTH = 16;
const HEADER_LENGTH = 4;
const ALL_NODES = "ff02::1";
const ALL_ROUTERS = "ff02::2";
/** Offset of the hop limit in the IPv6 header, for a filter. */
const HOP_LIMIT = 0xfff00000 + 7;
/** Only a sender on the same link can send a packet with this hop limit. RFC 4861 section 6.1.2. */
const MAX_HOPS = 255;
/** Time between two looks for an answer, and the longest search (milliseconds). */
const POLL_INTERVAL_MS = 100;
const SEARCH_MS = 8_000;

export interface NeighborSearch {
  /** Ends the search. Nothing is called afterwards. */
  cancel(): void;
}

/**
 * Calls `onFound` with the router's address, such as "fe80::1%eth0", or `onFailed` with a reason.
 * Also tells the router our own address.
 *
 * @throws SysError ENODEV without the interface, EPERM without CAP_NET_RAW
 */
export function findNeighborRouter(
  interfaceName: string,
  {
    onFound,
    onFailed,
  }: { readonly onFound: (address: string) => void; readonly onFailed: (reason: string) => void },
): NeighborSearch {
  const fd = openIpDescriptor("::", "icmp");
  const buffer = new Uint8Array(ADVERTISEMENT_LENGTH);
  try {
    attachFilter(fd, [
      { code: LOAD_BYTE, jt: 0, jf: 0, k: HOP_LIMIT },
      { code: JUMP_IF_EQUAL, jt: 0, jf: 1, k: MAX_HOPS },
      { code: RETURN, jt: 0, jf: 0, k: 0xffff },
      { code: RETURN, jt: 0, jf: 0, k: 0 },
    ]);
    setOption(fd, {
      level: SOL_SOCKET,
      name: SO_BINDTODEVICE,
      value: new TextEncoder().encode(`${interfaceName}\0`),
    });
    setOption(fd, {
      level: IPPROTO_IPV6,
      name: IPV6_MULTICAST_HOPS,
      value: Int32Array.of(MAX_HOPS),
    });
    // Otherwise we would find ourselves.
    setOption(fd, { level: IPPROTO_IPV6, name: IPV6_MULTICAST_LOOP, value: Int32Array.of(0) });
    // With a lifetime of 0, no host uses this node as its default router. The kernel writes the
    // checksum.
    sendToIp(fd, Uint8Array.of(ROUTER_ADVERTISEMENT, ...new Uint8Array(ADVERTISEMENT_LENGTH - 1)), {
      address: ALL_NODES,
      port: 0,
    });
    sendToIp(fd, Uint8Array.of(ROUTER_SOLICITATION, ...new Uint8Array(SOLICITATION_LENGTH - 1)), {
      address: ALL_ROUTERS,
      port: 0,
    });
  } catch (error) {
    close(fd);
    throw error;
  }
  const end = performance.now() + SEARCH_MS;
  let isOpen = true;
  const cancel = (): void => {
    clearInterval(timer);
    if (isOpen) close(fd);
    isOpen = false;
  };
  const timer = setInterval(() => {
    try {
      for (
        let received = receiveFromIp(fd, buffer);
        received !== undefined;
        received = receiveFromIp(fd, buffer)
      ) {
        // Other nodes that look for their router send only zeros after the header, as this one
        // does.
        if (
          buffer[0] !== ROUTER_ADVERTISEMENT ||
          buffer.subarray(HEADER_LENGTH).every((byte) => byte === 0) ||
          !isLinkLocal(parseIpAddress(received.address))
        ) {
          continue;
        }
        cancel();
        return onFound(`${received.address}%${interfaceName}`);
      }
    } catch (error) {
      cancel();
      return onFailed(String(error));
    }
    if (performance.now() < end) return;
    cancel();
    onFailed(`no router on ${interfaceName} sends router advertisements`);
  }, POLL_INTERVAL_MS);
  return { cancel };
}
