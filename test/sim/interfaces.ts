/** The network interfaces of a simulated node, as its kernel reports them. */

import type { NetworkInterface, OwnAddress } from "../../speaker/layer2/network-interface.ts";
import { macOf, type NodeId } from "./events.ts";

/** The interface to the network of the speakers, which all nodes have. */
export const FIRST_INTERFACE = 2;
/**
 * An interface to another network, which contains the addresses with this prefix, and their
 * clients. Nodes have none at first.
 */
export const SECOND = { interface: 3, prefix: "198.51.100." } as const;
const FIRST_BOND_PORT = 10;

/** The interface to the network with this address, and with its clients. */
export function interfaceTo(address: string): number {
  return address.startsWith(SECOND.prefix) ? SECOND.interface : FIRST_INTERFACE;
}

export class Interfaces {
  /** They have an IPv6 link-local address. */
  carriesIpv6 = true;
  readonly #node: NodeId;
  readonly #address: string;
  /** By interface: whether it has a carrier. */
  readonly #carriers = new Map<number, boolean>([[FIRST_INTERFACE, true]]);
  readonly #bondPorts: NetworkInterface[] = [];
  readonly #moreAddresses: OwnAddress[] = [];

  constructor(node: NodeId, address: string) {
    this.#node = node;
    this.#address = address;
  }

  hasCarrier(index: number): boolean {
    return this.#carriers.get(index) === true;
  }

  /** Adds the interface if it's new. */
  setCarrier(index: number, hasCarrier: boolean): void {
    this.#carriers.set(index, hasCarrier);
  }

  addBondPort(mac: string): void {
    const index = FIRST_BOND_PORT + this.#bondPorts.length;
    this.#bondPorts.push({ name: `port${index}`, index, mac, usable: false, reason: "enslaved" });
  }

  addAddresses(addresses: readonly string[]): void {
    this.#moreAddresses.push(...addresses.map((address) => ({ address, prefixLength: 32 })));
  }

  list(): NetworkInterface[] {
    const interfaces = [...this.#carriers.keys()].map((index) => this.#describe(index));
    return [...interfaces, ...this.#bondPorts];
  }

  #describe(index: number): NetworkInterface {
    const host = this.#node + 1;
    const usable = this.hasCarrier(index);
    const state = usable ? { usable } : { usable, reason: "noCarrier" as const };
    const ipv6 = this.carriesIpv6 ? ({ hasIpv6: true } as const) : {};
    const common = { name: `eth${index}`, index, mac: macOf(this.#node), ...ipv6, ...state };
    if (index !== FIRST_INTERFACE) {
      return { ...common, addresses: [{ address: `${SECOND.prefix}${host}`, prefixLength: 24 }] };
    }
    const addresses = [{ address: this.#address, prefixLength: 16 }, ...this.#moreAddresses];
    return { ...common, isNodeInterface: true, addresses };
  }
}
