/**
 * Which interfaces of a node can announce an address. An address belongs to a network: if a node
 * has an interface in it, only that one announces the address, and nodes without such an interface
 * come last. If no node is in its network, as with addresses that a router sends to the nodes, all
 * can announce it.
 */
import { parseIpAddress } from "../../../lib/net/ip-address.ts";
import { ownAddressFor, type Subnet, subnetOf } from "../../layer2/neighbor-frames.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import { isLinkLocal } from "../../wire/ipv6-multicast.ts";
import type { AddressRow, PeerInterface } from "./claims-protocol.ts";

/**
 * Value of a node that has a usable interface, but isn't in the network of the address. It's small,
 * so that the node that can announce more addresses of a group always comes first.
 */
export const FOREIGN_FIT = 0.0001;

/** What the other nodes must know about the interfaces of this one. */
export function stationsOf(interfaces: readonly NetworkInterface[]): PeerInterface[] {
  return interfaces
    .filter(({ usable }) => usable)
    .map(({ name, mac, addresses = [], linkLocal, isSecondary = false }) => ({
      name,
      mac,
      addresses: addresses
        .filter(({ address }) => !isLinkLocal(parseIpAddress(address)))
        .map(({ address, prefixLength }) => `${address}/${prefixLength}`),
      hasIpv6: linkLocal !== undefined,
      isSecondary,
    }));
}

/** The interfaces on which the address can be announced, and whether they are in its network. */
export function stationsFor(
  stations: readonly PeerInterface[],
  { address, interfaces }: AddressRow,
): { readonly stations: readonly PeerInterface[]; readonly isHome: boolean } {
  const isIpv6 = address.includes(":");
  const able = stations.filter((station) => {
    if (isIpv6 && !station.hasIpv6) return false;
    if (interfaces !== "all") return interfaces.includes(station.name);
    return !station.isSecondary;
  });
  // The user's list beats the choice by subnet.
  if (interfaces !== "all") return { stations: able, isHome: able.length > 0 };
  const home = able.filter((station) => isInNetwork(station, address));
  return home.length > 0 ? { stations: home, isHome: true } : { stations: able, isHome: false };
}

/** How well a node with these interfaces can announce the address: 1, FOREIGN_FIT, or 0 if it can't. */
export function fitOf(stations: readonly PeerInterface[], row: AddressRow): number {
  const fits = fitsOf(stations);
  const known = fits.get(row);
  if (known !== undefined) return known;
  const found = stationsFor(stations, row);
  const fit = found.isHome ? 1 : found.stations.length > 0 ? FOREIGN_FIT : 0;
  fits.set(row, fit);
  return fit;
}

type Fits = WeakMap<AddressRow, number>;

/**
 * Most nodes are in the same networks. They share what is known, because a speaker asks for each
 * pair of a node and an address.
 */
const fitsByNetworks = new Map<string, Fits>();
const fitsByStations = new WeakMap<readonly PeerInterface[], Fits>();
/** Most combinations of networks that are remembered. */
const MAX_COMBINATIONS = 1000;

/**
 * Call it when the interfaces of a node arrive. Later, those of a thousand nodes together would
 * take too long.
 */
export function fitsOf(stations: readonly PeerInterface[]): Fits {
  const known = fitsByStations.get(stations);
  if (known !== undefined) return known;
  const networks = JSON.stringify(
    stations.map((station) => [
      station.name,
      station.hasIpv6,
      station.isSecondary,
      subnetsOf(station).map(({ own, mask }) => `${own.family} ${own.value & mask} ${mask}`),
    ]),
  );
  const fits = fitsByNetworks.get(networks) ?? new WeakMap<AddressRow, number>();
  if (fitsByNetworks.size >= MAX_COMBINATIONS) fitsByNetworks.clear();
  fitsByNetworks.set(networks, fits);
  fitsByStations.set(stations, fits);
  return fits;
}

/** The interface in the network of this one. Undefined if there is none. */
export function neighborOf(
  station: PeerInterface,
  others: readonly PeerInterface[],
): PeerInterface | undefined {
  return others.find((other) =>
    other.addresses.some((own) => isInNetwork(station, own.slice(0, own.indexOf("/")))),
  );
}

function isInNetwork(station: PeerInterface, address: string): boolean {
  return ownAddressFor(subnetsOf(station), parseIpAddress(address)) !== undefined;
}

const knownSubnets = new WeakMap<PeerInterface, readonly Subnet[]>();

function subnetsOf(station: PeerInterface): readonly Subnet[] {
  const known =
    knownSubnets.get(station) ??
    station.addresses.map((own) => {
      const [address = "", length = ""] = own.split("/");
      return subnetOf(parseIpAddress(address), Number(length));
    });
  knownSubnets.set(station, known);
  return known;
}
