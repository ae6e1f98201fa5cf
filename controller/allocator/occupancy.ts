/** Which Services are on each address. Keeps the counters of the pools up to date. */
import { formatIpAddress, type IpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import { PoolSet } from "./pool-set.ts";
import { Occupants, type SharingConflict, type SharingTerms } from "./sharing.ts";

export class Occupancy {
  #pools = new PoolSet(new Map());
  /** By address. To save memory, a Service that doesn't share is stored as its name. */
  readonly #occupants = new Map<string, string | Occupants>();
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
    for (const address of this.#occupants.keys()) this.#countIn(parseIpAddress(address));
  }

  isInUse(address: IpAddress): boolean {
    return this.#occupants.has(formatIpAddress(address));
  }

  /** The Services on the address. To modify them, use `change`. */
  on(address: IpAddress): Occupants {
    const known = this.#occupants.get(formatIpAddress(address));
    if (known instanceof Occupants) return known;
    const occupants = new Occupants();
    if (known !== undefined) occupants.hold(known, undefined);
    return occupants;
  }

  /** The addresses that are shared with the key of these terms. */
  sharedWith(terms: SharingTerms | undefined): IpAddress[] {
    const shared = terms === undefined ? undefined : this.#shared.get(terms.key);
    return shared === undefined ? [] : [...shared.values()];
  }

  /**
   * Why the Service can't share the address with the Services on it. With "stay", the Service holds
   * the address already, so Services that are leaving the address don't count.
   */
  conflict(
    address: IpAddress,
    service: string,
    terms: SharingTerms | undefined,
    mode: "join" | "stay",
  ): SharingConflict | undefined {
    const occupants = this.on(address);
    if (mode === "join" && occupants.isLeftByOthers(service)) return { kind: "exclusive" };
    const conflict = occupants.conflict(service, terms);
    if (conflict !== undefined || mode === "stay" || occupants.isHeldBy(service)) return conflict;
    // Automatic assignment never mixes backends, but a Service stays if another one asks for it.
    const mixes = terms?.isRequested === false && occupants.hasOtherBackend(terms.backend);
    return mixes ? { kind: "backend" } : undefined;
  }

  /** Changes the Services on the address. */
  change(address: IpAddress, edit: (occupants: Occupants) => void): void {
    const text = formatIpAddress(address);
    const occupants = this.on(address);
    const { key: keyBefore, size: sizeBefore } = occupants;
    edit(occupants);
    this.#onChange(address);
    const { key, size } = occupants;
    if (size > 0) this.#occupants.set(text, occupants.soleOwner ?? occupants);
    else this.#occupants.delete(text);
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
