/** A two-way index between IP addresses and the Services or Nodes with them. */
import { formatIpAddress, type IpAddress } from "../net/ip-address.ts";

/**
 * The addresses of each user, and the users of each address. A user is a Service
 * ("namespace/name"), or a Node (its name, which has no slash).
 */
export class AddressIndex {
  readonly #byUser = new Map<string, readonly IpAddress[]>();
  readonly #byAddress = new Map<string, { address: IpAddress; users: Set<string> }>();

  /** Replaces the addresses of a user, and returns the former ones. */
  replace(user: string, addresses: readonly IpAddress[]): readonly IpAddress[] {
    const former = this.addressesOf(user);
    for (const text of former.map(formatIpAddress)) {
      const users = this.#byAddress.get(text)?.users;
      users?.delete(user);
      if (users?.size === 0) this.#byAddress.delete(text);
    }
    for (const address of addresses) {
      const text = formatIpAddress(address);
      const users = this.#byAddress.get(text)?.users ?? new Set<string>();
      this.#byAddress.set(text, { address, users: users.add(user) });
    }
    if (addresses.length > 0) this.#byUser.set(user, addresses);
    else this.#byUser.delete(user);
    return former;
  }

  addressesOf(user: string): readonly IpAddress[] {
    return this.#byUser.get(user) ?? [];
  }

  usersOf(address: IpAddress): IteratorObject<string> {
    return (this.#find(address) ?? []).values();
  }

  has(address: IpAddress): boolean {
    return this.#find(address) !== undefined;
  }

  /** All addresses that have at least one user. */
  list(): IteratorObject<IpAddress> {
    return this.#byAddress.values().map(({ address }) => address);
  }

  #find(address: IpAddress): ReadonlySet<string> | undefined {
    // Most indexes are empty, and each assignment asks them many times. Formatting is the cost.
    if (this.#byAddress.size === 0) return undefined;
    return this.#byAddress.get(formatIpAddress(address))?.users;
  }
}
