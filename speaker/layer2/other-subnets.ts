/**
 * Chooses the interfaces that send one copy of a VIP's first announcement, although they don't
 * announce the VIP. Their clients, such as macvlan pods or the hosts of a second network, miss the
 * other broadcasts, and a speaker that has started recently doesn't know them: a client refreshes
 * its cache by unicast, which only the leader receives.
 *
 * An interface without an address, or in an announcing subnet, may be a slow second port in the
 * LAN. Its copy would arrive after the announcement, and clients would keep the wrong MAC address.
 */

import { memoize } from "../../lib/memoize.ts";
import { familyOf, type IpFamily, parseIpAddress } from "../../lib/net/ip-address.ts";
import { hasLinkScope, networkOf } from "./neighbor-frames.ts";
import type { NetworkInterface } from "./network-interface.ts";

interface Attached {
  readonly index: number;
  readonly subnets: readonly string[];
}

/** The usable interfaces with a routable address, the preferred ones first. Each VIP needs them. */
const attachedOf = memoize((all: readonly NetworkInterface[]): Record<IpFamily, Attached[]> => {
  const usable = all
    .filter((each) => each.usable)
    .sort((a, b) => Number(a.isSecondary === true) - Number(b.isSecondary === true));
  const inFamily = (family: IpFamily): Attached[] =>
    usable.flatMap(({ index, addresses = [] }) => {
      const subnets = addresses
        .filter(({ address }) => familyOf(address) === family)
        .filter(({ address }) => !hasLinkScope(parseIpAddress(address)))
        .map(networkOf);
      return subnets.length === 0 ? [] : [{ index, subnets }];
    });
  return { IPv4: inFamily("IPv4"), IPv6: inFamily("IPv6") };
});

/**
 * The indexes of the interfaces that share no subnet with the `announcing` ones, or with each
 * other. An address with another prefix length, such as a /32, is a subnet of its own.
 */
export function interfacesInOtherSubnets(
  all: readonly NetworkInterface[],
  family: IpFamily,
  announcing: readonly number[],
): number[] {
  const attached = attachedOf(all)[family];
  const reached = new Set(
    attached.filter(({ index }) => announcing.includes(index)).flatMap(({ subnets }) => subnets),
  );
  const chosen: number[] = [];
  for (const { index, subnets } of attached) {
    if (subnets.some((subnet) => reached.has(subnet))) continue;
    for (const subnet of subnets) reached.add(subnet);
    chosen.push(index);
  }
  return chosen;
}
