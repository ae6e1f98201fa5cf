/** Addresses that conflict detection (RFC 5227) found in use. They are assigned last. */
import { formatIpAddress, type IpAddress, parseIpAddress } from "../net/ip-address.ts";

/**
 * The maximum number of avoided addresses for one MAC address, and in all. Without limits, a faulty
 * host that answers ARP for every address would push a Service through the whole pool.
 */
const MAX_AVOIDED = { perMachine: 3, total: 100 } as const;

/** The addresses that another machine on the network uses, each with that machine's MAC address. */
export class AvoidedAddresses {
  /** By avoided IP address: the MAC address of the machine that uses it. */
  readonly #machines = new Map<string, string>();
  /** The avoided addresses with only an ARP or NDP reply, perhaps from a switch or a router. */
  readonly #unconfirmed = new Set<string>();

  /** Records that a machine uses the address. Returns false if that's known, or at a limit. */
  add(address: IpAddress, mac: string, isUnconfirmed: boolean): boolean {
    const text = formatIpAddress(address);
    if (this.has(address)) return !isUnconfirmed && this.#unconfirmed.delete(text);
    if (this.#machines.size >= MAX_AVOIDED.total) return false;
    const ofMachine = [...this.#machines.values()].filter((other) => other === mac).length;
    if (ofMachine >= MAX_AVOIDED.perMachine) return false;
    this.#machines.set(text, mac);
    if (isUnconfirmed) this.#unconfirmed.add(text);
    return true;
  }

  /** The MAC address of the machine that uses this address. */
  machineAt(address: IpAddress): string | undefined {
    return this.#machines.get(formatIpAddress(address));
  }

  has(address: IpAddress): boolean {
    return this.machineAt(address) !== undefined;
  }

  /** Whether the machine itself has answered at this address, and not only for it. */
  isConfirmed(address: IpAddress): boolean {
    return this.has(address) && !this.#unconfirmed.has(formatIpAddress(address));
  }

  list(): IpAddress[] {
    return [...this.#machines.keys()].map(parseIpAddress);
  }
}
