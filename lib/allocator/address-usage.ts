/**
 * Tracks for each address which Services have it, or are still releasing it. It also keeps the
 * pools' counts of addresses in use up to date.
 */
import { formatIpAddress, type IpAddress, parseIpAddress } from "../net/ip-address.ts";
import { PoolSet } from "./pool-set.ts";
import { ServicesOnAddress, type SharingConflict, type SharingConfig } from "./sharing.ts";

/** The Services on each address that is in use, with an index by sharing key. */
export class AddressUsage {
  #pools = new PoolSet(new Map());
  /** The Services on each address. To save memory, an unshared one has only a Service's name. */
  readonly #byAddress = new Map<string, string | ServicesOnAddress>();
  /** The shared addresses, by sharing key and then by their text. */
  readonly #shared = new Map<string, Map<string, IpAddress>>();
  readonly #onChange: (address: IpAddress) => void;

  constructor(onChange: (address: IpAddress) => void) {
    this.#onChange = onChange;
  }

  /**
   * Switches to new pools, and counts their addresses in use. Their counters must start at
   * zero.
   */
  setPools(pools: PoolSet): void {
    this.#pools = pools;
    for (const address of this.#byAddress.keys()) this.#countIn(parseIpAddress(address));
  }

  isInUse(address: IpAddress): boolean {
    return this.#byAddress.has(formatIpAddress(address));
  }

  /** The Services on the address. To modify them, use `change`. */
  on(address: IpAddress): ServicesOnAddress {
    const known = this.#byAddress.get(formatIpAddress(address));
    if (known instanceof ServicesOnAddress) return known;
    const services = new ServicesOnAddress();
    if (known !== undefined) services.assign(known, undefined);
    return services;
  }

  /** The addresses of the Services that have the same sharing key as `sharing`. */
  sharedWith(sharing: SharingConfig | undefined): IpAddress[] {
    const shared = sharing === undefined ? undefined : this.#shared.get(sharing.key);
    return shared === undefined ? [] : [...shared.values()];
  }

  /**
   * Why the Service can't share the address with the Services on it, or undefined if it can. The
   * mode is "join" for a Service that wants the address, "return" for one that has lost it, and
   * "stay" for one that has it. A Service that is still releasing the address doesn't block "stay".
   */
  conflict(
    address: IpAddress,
    service: string,
    sharing: SharingConfig | undefined,
    mode: "join" | "return" | "stay",
  ): SharingConflict | undefined {
    const services = this.on(address);
    if (mode !== "stay" && services.hasOtherReleasing(service)) return { kind: "exclusive" };
    const conflict = services.conflict(service, sharing);
    if (conflict !== undefined || mode !== "join" || services.isAllocatedTo(service)) {
      return conflict;
    }
    // Automatic assignment never puts Services whose traffic goes to different nodes on one
    // address. That rule doesn't remove a Service if a different one joins it by requesting the
    // address.
    const mixes = sharing?.isRequested === false && services.hasOtherBackend(sharing.backend);
    return mixes ? { kind: "backend" } : undefined;
  }

  /** Lets `edit` modify the Services on the address, and then updates the indexes and counts. */
  change(address: IpAddress, edit: (services: ServicesOnAddress) => void): void {
    const text = formatIpAddress(address);
    const services = this.on(address);
    const { key: keyBefore, size: sizeBefore } = services;
    edit(services);
    this.#onChange(address);
    const { key, size } = services;
    if (size > 0) this.#byAddress.set(text, services.soleOwner ?? services);
    else this.#byAddress.delete(text);
    if (sizeBefore === 0 && size > 0) this.#countIn(address);
    if (sizeBefore > 0 && size === 0) this.#pools.rangeOf(address)?.free(address.value);
    if (key === keyBefore) return;
    if (keyBefore !== undefined) this.#removeShared(keyBefore, text);
    if (key !== undefined) this.#addShared(key, text, address);
  }

  #addShared(key: string, text: string, address: IpAddress): void {
    const shared = this.#shared.get(key) ?? new Map<string, IpAddress>();
    shared.set(text, address);
    this.#shared.set(key, shared);
  }

  #removeShared(key: string, text: string): void {
    const shared = this.#shared.get(key);
    shared?.delete(text);
    if (shared?.size === 0) this.#shared.delete(key);
  }

  #countIn(address: IpAddress): void {
    const range = this.#pools.rangeOf(address);
    if (range !== undefined) range.inUse += 1n;
  }
}
