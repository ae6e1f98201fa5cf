/** Addresses that Services request, but don't hold yet. Automatic assignment takes them last. */
import { formatIpAddress, type IpAddress } from "../../lib/net/ip-address.ts";

export class Requested {
  readonly #byService = new Map<string, readonly IpAddress[]>();
  /** How many Services request each address. */
  readonly #counts = new Map<string, number>();

  /** Replaces the addresses that the Service waits for, and returns the former ones. */
  replace(service: string, addresses: readonly IpAddress[]): readonly IpAddress[] {
    const former = this.#byService.get(service) ?? [];
    for (const address of former) this.#count(address, -1);
    for (const address of addresses) this.#count(address, 1);
    if (addresses.length > 0) this.#byService.set(service, addresses);
    else this.#byService.delete(service);
    return former;
  }

  has(address: IpAddress): boolean {
    return this.#counts.has(formatIpAddress(address));
  }

  /** Whether the Service waits for a particular address. */
  isWaiting(service: string): boolean {
    return this.#byService.has(service);
  }

  list(): IpAddress[] {
    return [...this.#byService.values()].flat();
  }

  #count(address: IpAddress, change: 1 | -1): void {
    const text = formatIpAddress(address);
    const count = (this.#counts.get(text) ?? 0) + change;
    if (count > 0) this.#counts.set(text, count);
    else this.#counts.delete(text);
  }
}
