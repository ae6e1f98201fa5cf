/**
 * Marks the interface that has the node's address, and the secondary interfaces, which are in the
 * same subnet as another one. Link-local subnets don't count.
 *
 * Reverse path filtering (`rp_filter`) can drop a packet that arrives on one interface while the
 * route to its sender uses another. So a VIP that is meant for all interfaces is announced on one
 * interface per subnet: the one with the node's address, or else the one with the lowest index.
 */

import { hasLinkScope, ownAddressFor, type Subnet, subnetsOf } from "./neighbor-frames.ts";
import type { NetworkInterface } from "./network-interface.ts";

/** Sets `isNodeInterface` and `isSecondary`, based on the addresses of the interfaces. */
export function withInterfaceRoles(
  interfaces: readonly NetworkInterface[],
  nodeAddress: string,
): NetworkInterface[] {
  const marked = interfaces.map((each): NetworkInterface => {
    if (each.addresses?.some(({ address }) => address === nodeAddress) !== true) return each;
    // The other speakers reach this interface, perhaps through a router in a VM. So it isn't
    // host-only, even if it's a bridge without an uplink.
    const { isHostOnly: _, ...reachable } = each;
    return { ...reachable, isNodeInterface: true };
  });
  const secondary = secondaryAmong(marked);
  return marked.map((each) =>
    secondary.has(each.index) ? { ...each, isSecondary: true as const } : each,
  );
}

function secondaryAmong(interfaces: readonly NetworkInterface[]): Set<number> {
  const secondary = new Set<number>();
  const taken: Subnet[] = [];
  const preferredFirst = interfaces
    .filter(({ usable, isHostOnly }) => usable && isHostOnly !== true)
    .toSorted(nodeInterfaceFirst);
  for (const { index, addresses = [] } of preferredFirst) {
    const subnets = subnetsOf(addresses).filter(({ own }) => !hasLinkScope(own));
    if (subnets.some(({ own }) => ownAddressFor(taken, own) !== undefined)) secondary.add(index);
    else taken.push(...subnets);
  }
  return secondary;
}

function nodeInterfaceFirst(a: NetworkInterface, b: NetworkInterface): number {
  return (
    Number(b.isNodeInterface === true) - Number(a.isNodeInterface === true) || a.index - b.index
  );
}
