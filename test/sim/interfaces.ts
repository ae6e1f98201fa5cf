/** The network interfaces of a simulated node, as its kernel reports them. */

import type { OwnAddress } from "../../speaker/layer2/network-interface.ts";
import type { Link } from "../../speaker/linux/network/interfaces.ts";
import { parseMacAddress } from "../../speaker/wire/mac-address.ts";
import { macOf, type NodeId } from "./events.ts";

/** The index of the interface that every node has, and that carries the speakers' messages. */
export const FIRST_INTERFACE = 2;
/**
 * A second network, which some runs add: the index of a node's interface to it, and the prefix
 * of its addresses. A node has that interface only after `setCarrier` has added it.
 */
export const SECOND = { interface: 3, prefix: "198.51.100." } as const;
const FIRST_BOND_PORT = 10;
const IPVS_LINK = { ...linkOf("kube-ipvs0", 9, "02:00:00:02:00:00"), noArp: true };

/** Returns the index of the interface through which a node reaches this address and its clients. */
export function interfaceTo(address: string): number {
  return address.startsWith(SECOND.prefix) ? SECOND.interface : FIRST_INTERFACE;
}

/** The interfaces of one simulated node. Faults change their carriers, addresses, and names. */
export class Interfaces {
  /** Whether the interfaces have IPv6 link-local addresses. */
  carriesIpv6 = true;
  /** Whether the first interface has an address in the subnet of the IPv6 VIPs. */
  hasGlobalIpv6 = false;
  /** Whether the first interface has the Node's own IP address. */
  hasNodeAddress = true;
  /** The interfaces whose switch ports forward nothing, although they may have a link. */
  readonly blockedPorts = new Set<number>();
  /** Whether the interface to the second network has an address in that network. */
  hasSecondAddress = true;
  /** The start of each interface's name. Its index follows, as in "eth2". */
  prefix = "eth";
  readonly #node: NodeId;
  readonly #address: string;
  /** Whether each interface has a carrier, by its index. */
  readonly #carriers = new Map<number, boolean>([[FIRST_INTERFACE, true]]);
  readonly #bondPorts: Link[] = [];
  readonly #moreAddresses: OwnAddress[] = [];

  constructor(node: NodeId, address: string) {
    this.#node = node;
    this.#address = address;
  }

  has(index: number): boolean {
    return this.#carriers.has(index);
  }

  hasCarrier(index: number): boolean {
    return this.#carriers.get(index) === true;
  }

  /** Whether frames get through between the interface and its switch. */
  forwards(index: number): boolean {
    return this.hasCarrier(index) && !this.blockedPorts.has(index);
  }

  /** Sets whether an interface has a carrier. It adds the interface if the node lacks it. */
  setCarrier(index: number, hasCarrier: boolean): void {
    this.#carriers.set(index, hasCarrier);
  }

  /** Makes the first interface a bond with one more port, which has this MAC address. */
  addBondPort(mac: string): void {
    const index = FIRST_BOND_PORT + this.#bondPorts.length;
    this.#bondPorts.push({ ...linkOf(`port${index}`, index, mac), master: FIRST_INTERFACE });
  }

  /** Adds /32 addresses to the first interface. */
  addAddresses(addresses: readonly string[]): void {
    this.#moreAddresses.push(...addresses.map((address) => ({ address, prefixLength: 32 })));
  }

  list(): Link[] {
    const interfaces = [...this.#carriers.keys()].map((index) => this.#describe(index));
    return [...interfaces, ...this.#bondPorts, IPVS_LINK];
  }

  #describe(index: number): Link {
    const host = this.#node + 1;
    const addresses: OwnAddress[] = [];
    if (index === FIRST_INTERFACE) {
      if (this.hasNodeAddress) addresses.push({ address: this.#address, prefixLength: 16 });
      addresses.push(...this.#moreAddresses);
      if (this.hasGlobalIpv6) addresses.push({ address: `2001:db8::1:${host}`, prefixLength: 64 });
    } else if (this.hasSecondAddress) {
      addresses.push({ address: `${SECOND.prefix}${host}`, prefixLength: 24 });
    }
    if (this.carriesIpv6) addresses.push({ address: `fe80::${host}`, prefixLength: 64 });
    const link = linkOf(`${this.prefix}${index}`, index, macOf(this.#node));
    return { ...link, carrier: this.hasCarrier(index), addresses };
  }
}

function linkOf(name: string, index: number, mac: string): Link {
  const flags = { up: true, carrier: true, broadcast: true, noArp: false };
  return { name, index, mac: parseMacAddress(mac), ...flags };
}
