/** Decides which interfaces can announce an address. */

import { isIpv6 } from "../../lib/net/ip-address.ts";
import { type MacAddress, ZERO_MAC } from "../wire/mac-address.ts";

/** An address of this node, as canonical text, with the length of its subnet's prefix. */
export interface OwnAddress {
  readonly address: string;
  readonly prefixLength: number;
}

/** An interface as the packet thread sees it. */
export interface NetworkInterface {
  readonly name: string;
  readonly index: number;
  /** The MAC address, in lower case with colons. */
  readonly mac: string;
  /**
   * The interface has an IPv6 address of any scope, which shows that IPv6 is enabled.
   * Advertisements come from the VIP itself, so they need no link-local address.
   */
  readonly hasIpv6?: true;
  readonly addresses?: readonly OwnAddress[];
  /**
   * Whether the interface can announce VIPs: it's up, has a carrier, supports broadcast and ARP,
   * isn't part of a bond or bridge, and isn't excluded by the user.
   */
  readonly usable: boolean;
  /**
   * The interface has the address at which the other speakers reach this node, so its packets come
   * from outside the node.
   */
  readonly isNodeInterface?: true;
  /**
   * Another interface in the same subnet is preferred. A VIP that is meant for all interfaces is
   * announced only on the preferred one, unless only this one is in the VIP's subnet.
   */
  readonly isSecondary?: true;
  /**
   * The interface is a bridge that only connects containers or VMs of this node, such as Docker's.
   * Its subnet says nothing about where the clients of a VIP are.
   */
  readonly isHostOnly?: true;
  /** Why the interface isn't usable. Absent for a usable one. */
  readonly reason?: UnusableReason;
}

type UnusableReason =
  | "down"
  | "noCarrier"
  | "enslaved"
  | "noArp"
  | "noBroadcast"
  | "excluded"
  | "noMac"
  | "tooMany";

/** An interface, as the kernel describes it. */
export interface Link {
  readonly index: number;
  readonly name: string;
  /** Whether the interface is administratively up (IFF_UP). */
  readonly up: boolean;
  /** Whether the interface has a carrier (IFF_LOWER_UP). */
  readonly carrier: boolean;
  readonly broadcast: boolean;
  readonly noArp: boolean;
  /** The driver of a virtual interface, such as "bridge" or "veth". */
  readonly driver?: string;
  /** Index of the bridge, bond, or VRF that the interface belongs to. */
  readonly master?: number;
  /** The MAC address. Absent if the link layer has no 6-byte address. */
  readonly mac?: MacAddress;
  /** The interface's addresses, in the order in which the kernel has reported them. */
  readonly addresses?: readonly OwnAddress[];
}

/**
 * Maximum number of interfaces that announce, because each needs up to two sockets. The ones with
 * the lowest index are used.
 */
export const MAX_ANNOUNCING_INTERFACES = 1_000;

/**
 * Describes each link, and decides whether it can announce VIPs. A link that can't gets the first
 * reason that applies. An exclusion by the user comes first, so that the reason doesn't change with
 * the state of the link.
 */
export function networkInterfaces(
  links: readonly Link[],
  exclude: readonly Pick<RegExp, "test">[],
): NetworkInterface[] {
  const withUplink = new Set(links.filter(isUplink).map(({ master }) => master));
  let usable = 0;
  return links.map((link) => {
    const reason =
      unusableReason(link, exclude) ??
      (usable >= MAX_ANNOUNCING_INTERFACES ? "tooMany" : undefined);
    if (reason === undefined) usable += 1;
    const { name, index, mac = ZERO_MAC, addresses } = link;
    const hasIpv6 = addresses?.some(({ address }) => isIpv6(address)) === true;
    const isHostOnly = link.driver === "bridge" && !withUplink.has(index);
    const known = {
      name,
      index,
      mac,
      ...(addresses === undefined ? {} : { addresses }),
      ...(hasIpv6 ? { hasIpv6 } : {}),
      ...(isHostOnly ? { isHostOnly } : {}),
    };
    return reason === undefined ? { ...known, usable: true } : { ...known, usable: false, reason };
  });
}

/** Whether a port of a bridge leads out of this node. */
function isUplink({ name, driver = "", carrier }: Link): boolean {
  // If the node is a container, its own NICs are veths too.
  const leadsToGuest = ["veth", "tun", "dummy"].includes(driver) && !name.startsWith("eth");
  return carrier && !leadsToGuest;
}

function unusableReason(
  link: Link,
  exclude: readonly Pick<RegExp, "test">[],
): UnusableReason | undefined {
  if (exclude.some((pattern) => pattern.test(link.name))) return "excluded";
  if (link.master !== undefined) return "enslaved";
  if (link.noArp) return "noArp";
  if (!link.broadcast) return "noBroadcast";
  if (link.mac === undefined || link.mac === ZERO_MAC) return "noMac";
  if (!link.up) return "down";
  if (!link.carrier) return "noCarrier";
  return undefined;
}
