/** How well the interfaces of a node reach a VIP's network: the first key of its priority. */
import { isIpv6 } from "../net/ip-address.ts";

/**
 * How well a node's interfaces reach the network of a VIP, from best to worst.
 *
 * - `inSubnet`: an interface is in the VIP's subnet, or the user names it.
 * - `routed`: a router must send the traffic to the node.
 * - `hostOnly`: the node has only bridges without an uplink.
 * - `none`: no interface can announce the VIP.
 */
export type InterfaceMatch = "inSubnet" | "routed" | "hostOnly" | "none";

/** The interfaces that a node's L2Advertisements name, or "all" if they name none. */
export type InterfaceNames = readonly string[] | "all";

/**
 * What one address adds to a node's interface score, by how the node's interfaces match it. `own`
 * means that the address is configured on the node. The scores of all addresses that move together
 * are added. Each level is 10,000 times the next, so one better match outweighs the worse matches
 * of any realistic group, and the sum stays an exact integer.
 */
export const INTERFACE_SCORES = {
  own: 1e12,
  inSubnet: 1e8,
  routed: 1e4,
  hostOnly: 1,
  none: 0,
} as const;

/** What the match depends on, apart from the subnets. */
export interface InterfaceTraits {
  readonly name: string;
  /** The interface has an IPv6 address, which can be a link-local one. */
  readonly hasIpv6?: boolean | undefined;
  /** Another interface shares a subnet with this one, and is preferred. */
  readonly isSecondary?: boolean | undefined;
  /** The interface is a bridge without an uplink. */
  readonly isHostOnly?: boolean | undefined;
}

/** The interfaces of a node that match the address best, and how well they do. */
export function matchInterfaces<T extends InterfaceTraits>(
  all: readonly T[],
  address: string,
  named: InterfaceNames,
  isInSubnet: (each: T, address: string) => boolean,
): { readonly interfaces: readonly T[]; readonly match: InterfaceMatch } {
  const capable = isIpv6(address) ? all.filter(({ hasIpv6 }) => hasIpv6) : all;
  if (named !== "all") {
    const interfaces = capable.filter(({ name }) => named.includes(name));
    return { interfaces, match: interfaces.length > 0 ? "inSubnet" : "none" };
  }
  const inSubnet = capable.filter((each) => isInSubnet(each, address));
  if (inSubnet.length > 0) return { interfaces: inSubnet, match: "inSubnet" };
  const primary = capable.filter(({ isSecondary }) => isSecondary !== true);
  if (primary.length === 0) return { interfaces: [], match: "none" };
  const hasUplink = primary.some(({ isHostOnly }) => isHostOnly !== true);
  return { interfaces: primary, match: hasUplink ? "routed" : "hostOnly" };
}
