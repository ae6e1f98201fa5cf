/**
 * Which of this node's interfaces has the node's address, and which ones lead to the same segment
 * as another one.
 *
 * The kernel expects a neighbor's packets on the interface that its own route to the neighbor
 * takes, and may drop what comes in on another one (`rp_filter`). So an address that is meant for
 * all interfaces is announced on one interface of each segment: the node's own, else the one with
 * the lowest index.
 */

import { parseIpAddress } from "../../lib/net/ip-address.ts";
import { isLinkLocal } from "../wire/ipv6-multicast.ts";
import { ownAddressFor, type Subnet, subnetOf } from "./neighbor-frames.ts";
import type { NetworkInterface } from "./network-interface.ts";

/** The interfaces with `isNodeInterface` and `isSecondary`, as the addresses of the interfaces say. */
export function withInterfaceRoles(
  interfaces: readonly NetworkInterface[],
  nodeAddress: string,
): NetworkInterface[] {
  const marked = interfaces.map((each) =>
    each.addresses?.some(({ address }) => address === nodeAddress) === true
      ? { ...each, isNodeInterface: true as const }
      : each,
  );
  const secondary = secondaryAmong(marked);
  return marked.map((each) =>
    secondary.has(each.index) ? { ...each, isSecondary: true as const } : each,
  );
}

function secondaryAmong(interfaces: readonly NetworkInterface[]): Set<number> {
  const secondary = new Set<number>();
  const taken: Subnet[] = [];
  for (const { index, addresses = [] } of interfaces
    .filter(({ usable }) => usable)
    .toSorted(nodeInterfaceFirst)) {
    const subnets = addresses
      .map(({ address, prefixLength }) => subnetOf(parseIpAddress(address), prefixLength))
      .filter(({ own }) => !isLinkLocal(own));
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
