/**
 * Which interfaces of a node announce a VIP. If the user names interfaces, those announce it.
 * Otherwise, the interfaces in the VIP's subnet do, or all usable ones if the node has none in that
 * subnet. The remaining interfaces can still answer single clients: see `layer2/reverse-path.ts`.
 */
import { isIpv6, parseIpAddress } from "../../../lib/net/ip-address.ts";
import {
  type InterfaceMatch,
  type InterfaceNames,
  matchInterfaces,
} from "../../../lib/placement/interface-match.ts";
import { hasLinkScope, networkOf, ownAddressFor, subnetsOf } from "../../layer2/neighbor-frames.ts";
import type { NetworkInterface, OwnAddress } from "../../layer2/network-interface.ts";
import { isLinkLocal } from "../../wire/ipv6-multicast.ts";
import { parseMacAddress } from "../../wire/mac-address.ts";
import {
  MAX_INTERFACES,
  MAX_SUBNETS,
  type MemberInfo,
  type PeerInterface,
} from "../messages/message.ts";
import type { Role } from "./preempt-delay.ts";

/** An interface of this node, with the marks that `PeerInterface` describes. */
export interface MarkedInterface extends NetworkInterface, Pick<PeerInterface, "isLost" | "isNew"> {
  readonly former?: NetworkInterface | undefined;
}

type Subnets = Partial<Pick<PeerInterface, "addresses" | "hasIpv6">>;

/** The results of `interfacesAs`. `InterfaceMatchCache` needs the same array each time. */
const byRole = new WeakMap<readonly PeerInterface[], Record<Role, readonly PeerInterface[]>>();

/** The interfaces of a node that announce a VIP, and how well they match it. */
export interface SelectedInterfaces {
  readonly interfaces: readonly PeerInterface[];
  readonly match: InterfaceMatch;
}

/**
 * What the other nodes must know about this one's interfaces, shortened to the limits of a message.
 * Interfaces with addresses and large subnets come first, because they decide about more VIPs.
 */
export function describeInterfaces(
  all: readonly MarkedInterface[],
): Pick<MemberInfo, "interfaces" | "macs"> {
  const interfaces = all
    .filter(({ usable }) => usable)
    .map(describeInterface)
    .sort((a, b) => Math.sign(b.addresses.length) - Math.sign(a.addresses.length))
    .slice(0, MAX_INTERFACES);
  const ports = all.filter(({ reason }) => reason === "enslaved");
  const macs = new Set([...interfaces, ...ports].map(({ mac }) => mac));
  return { interfaces, macs: [...macs].slice(0, MAX_INTERFACES) };
}

function describeInterface(own: MarkedInterface): PeerInterface {
  const { isHostOnly, isLost, isNew, former } = own;
  return {
    name: own.name,
    mac: parseMacAddress(own.mac),
    ...describeSubnets(own),
    isSecondary: own.isSecondary === true,
    ...(isHostOnly && { isHostOnly }),
    ...(isLost && { isLost }),
    ...(isNew && { isNew }),
    ...(former && { former: describeSubnets(former) }),
  };
}

function describeSubnets(own: NetworkInterface): Required<Subnets> {
  const addresses = (own.isHostOnly === true ? [] : (own.addresses ?? []))
    .filter(({ address }) => !isLinkLocal(parseIpAddress(address)))
    .map(({ address, prefixLength }) => ({ address, prefixLength }))
    .sort((a, b) => hostBitsOf(b) - hostBitsOf(a));
  // Each subnet's first address comes first, so that the limit doesn't cut off a whole subnet.
  const firsts = Map.groupBy(addresses, networkOf).values();
  const ordered = new Set([...firsts.flatMap((same) => same.slice(0, 1)), ...addresses]);
  return { addresses: [...ordered].slice(0, MAX_SUBNETS), hasIpv6: own.hasIpv6 === true };
}

function hostBitsOf({ address, prefixLength }: OwnAddress): number {
  return (isIpv6(address) ? 128 : 32) - prefixLength;
}

/**
 * The interfaces that count for a node in a role. A leader has all links and subnets that it has
 * had recently, and a successor only those that it has had all the time.
 */
export function interfacesAs(role: Role, all: readonly PeerInterface[]): readonly PeerInterface[] {
  if (!all.some(({ isLost, isNew, former }) => isLost ?? isNew ?? former)) return all;
  let lists = byRole.get(all);
  if (lists === undefined) {
    const backup = all.filter(({ isLost }) => isLost !== true);
    const successor = backup.filter(({ isNew }) => isNew !== true).map(withLastingSubnets);
    const leader = all.flatMap((each) =>
      each.former ? [each, { ...each, ...each.former }] : each,
    );
    lists = { leader, successor, backup };
    byRole.set(all, lists);
  }
  return lists[role];
}

function withLastingSubnets(present: PeerInterface): PeerInterface {
  const { former } = present;
  if (former === undefined) return present;
  const addresses = present.addresses.filter((each) => networksOf(former).has(networkOf(each)));
  return { ...present, addresses, hasIpv6: present.hasIpv6 && former.hasIpv6 };
}

/** Selects the interfaces of a node that announce the address, and says how well they match it. */
export function selectInterfaces(
  all: readonly PeerInterface[],
  address: string,
  named: InterfaceNames,
): SelectedInterfaces {
  const matched = matchInterfaces(all, address, named, isInSubnet);
  if (named !== "all" || matched.match !== "inSubnet") return matched;
  return { ...matched, interfaces: preferredOf(matched.interfaces, address) };
}

/**
 * Chooses among the interfaces in the address's subnet, so that a client gets one answer. The first
 * one is chosen if `isSecondary` doesn't decide: all can be secondary because of another subnet,
 * and a link-local subnet makes none secondary.
 */
function preferredOf(inSubnet: readonly PeerInterface[], address: string): PeerInterface[] {
  const primary = inSubnet.filter(({ isSecondary }) => !isSecondary);
  if (primary.length === 0) return inSubnet.slice(0, 1);
  return isRoutable({ address }) ? primary : primary.slice(0, 1);
}

function isRoutable({ address }: Pick<OwnAddress, "address">): boolean {
  return !hasLinkScope(parseIpAddress(address));
}

/**
 * The interface among `others` that is in the same network as `own`. If one of two interfaces has
 * no routable address, they count as being in the same network if their names are equal.
 */
export function interfaceInSameNetwork(
  own: PeerInterface,
  others: readonly PeerInterface[],
): PeerInterface | undefined {
  return others.find((other) => {
    const routable = other.addresses.filter(isRoutable);
    if (routable.length === 0 || !own.addresses.some(isRoutable)) return other.name === own.name;
    return routable.some(({ address }) => isInSubnet(own, address));
  });
}

/** Whether the address is configured on one of the interfaces. */
export function hasAddress(interfaces: readonly PeerInterface[], address: string): boolean {
  return interfaces.some(({ addresses }) => addresses.some((each) => each.address === address));
}

/** Whether two interfaces are in the same subnets. Having IPv6 counts as one more subnet. */
export function haveSameSubnets(a: Subnets, b: Subnets): boolean {
  const differences = networksOf(a).symmetricDifference(networksOf(b));
  return differences.size === 0 && a.hasIpv6 === b.hasIpv6;
}

/** Whether a node's interfaces show a change of subnets that they didn't show before. */
export function haveNewSubnets(
  before: readonly PeerInterface[],
  after: readonly PeerInterface[],
): boolean {
  const byName = new Map(before.map((each) => [each.name, each]));
  return after.some((each) => !haveSameSubnets(byName.get(each.name) ?? each.former ?? each, each));
}

function networksOf({ addresses = [] }: Subnets): Set<string> {
  return new Set(addresses.map(networkOf));
}

/** Whether the address is in one of the interface's subnets. */
export function isInSubnet(
  { addresses = [] }: Pick<NetworkInterface, "addresses">,
  address: string,
): boolean {
  return ownAddressFor(subnetsOf(addresses), parseIpAddress(address)) !== undefined;
}
