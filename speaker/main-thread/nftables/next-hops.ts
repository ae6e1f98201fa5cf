/**
 * Finds the next hops for connection draining: the IP addresses at which this node reaches other
 * nodes without a router. A packet that is forwarded to a former leader keeps the client's address
 * and the VIP, so a router would send it back, and a VPN would drop it. The packet must also stay
 * in the network that it came from, or `rp_filter` would drop it.
 */
import type { Node } from "../../../lib/kube/objects.ts";
import { formatIpAddress, tryParseIpAddress } from "../../../lib/net/ip-address.ts";
import type { PeerInterface } from "../../election/messages/message.ts";
import { hasAddress, isInSubnet, type SelectedInterfaces } from "../../election/vip/interfaces.ts";

/**
 * A node's IP addresses as canonical text, best first. The Node object lists the addresses of only
 * one network, even while that link is down. So the result has the addresses that the node's
 * speaker has published, with those of the Node object first. If the speaker has published nothing,
 * it has the addresses of the Node object.
 */
export function addressesOf(node: Node, published: readonly PeerInterface[] | undefined): string[] {
  const listed = (node.status?.addresses ?? [])
    .flatMap(({ address }) => tryParseIpAddress(address) ?? [])
    .map(formatIpAddress);
  if (published === undefined) return listed;
  const all = published
    .toSorted((a, b) => Number(a.isSecondary) - Number(b.isSecondary))
    .flatMap(({ addresses }) => addresses.map(({ address }) => address));
  return [...new Set([...listed.filter((address) => all.includes(address)), ...all])];
}

/**
 * Chooses the next hop to another node for each interface of this node: the first of that node's
 * `addresses` in a subnet of the interface. The keys are the names of the interfaces.
 */
export function nextHopsTo(
  addresses: readonly string[],
  own: readonly PeerInterface[],
): Map<string, string> {
  // Skip addresses that this node has too. A network inside of a node, such as a container bridge,
  // can have the same address on all nodes.
  const foreign = addresses.filter((address) => !hasAddress(own, address));
  return new Map(
    own.flatMap((each) => {
      const nextHop = foreign.find((address) => isInSubnet(each, address));
      return nextHop === undefined ? [] : [[each.name, nextHop]];
    }),
  );
}

/** The name of an interface that probably has clients of a VIP, but has no next hop. */
export function interfaceWithoutNextHop(
  { interfaces, match }: SelectedInterfaces,
  nextHops: ReadonlyMap<string, string>,
): string | undefined {
  const lacking = interfaces.filter(({ name, isHostOnly }) => !isHostOnly && !nextHops.has(name));
  if (match === "inSubnet" || nextHops.size === 0) return lacking[0]?.name;
  // The VIP is outside this node's subnets, so its clients can be on any interface. One without an
  // IP address can be their VLAN.
  return lacking.find(({ addresses }) => addresses.length === 0)?.name;
}
