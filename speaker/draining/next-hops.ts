/** Finds the IP addresses at which this node reaches other nodes without a router. */
import type { Node } from "../../lib/kube/objects.ts";
import {
  formatIpAddress,
  type IpAddress,
  parseCidr,
  rangeContains,
  tryParseIpAddress,
} from "../../lib/net/ip-address.ts";
import type { NetworkInterface } from "../layer2/network-interface.ts";

/**
 * By node, its addresses in the subnets of the interfaces that can announce VIPs, as canonical
 * text. A forwarded packet keeps the client's address and the VIP, so a router would send it back,
 * and a VPN would drop it.
 */
export function neighborAddresses(
  nodes: readonly Node[],
  interfaces: readonly NetworkInterface[],
): Map<string, string[]> {
  const subnets = interfaces
    .flatMap(({ usable, addresses = [] }) => (usable ? addresses : []))
    .map(({ address, prefixLength }) => parseCidr(`${address}/${prefixLength}`));
  const isNeighbor = (address: IpAddress): boolean =>
    subnets.some((subnet) => rangeContains(subnet, address));
  return new Map(
    nodes.map((node) => [
      node.metadata.name,
      addressesOf(node).filter(isNeighbor).map(formatIpAddress),
    ]),
  );
}

function addressesOf({ status }: Node): IpAddress[] {
  return (status?.addresses ?? []).flatMap(({ address }) => tryParseIpAddress(address) ?? []);
}
