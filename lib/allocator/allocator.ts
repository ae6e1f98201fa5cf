/**
 * IP address management (IPAM): which Service has which addresses. No I/O.
 * docs/contributing/address-assignment.md has an example.
 *
 * There is one way to assign: `decide` changes nothing, and `commit` applies its result. Call both
 * without an `await` in between, and before the Service's status is written.
 *
 * An address that a Service loses isn't free at once, because it may still be in the Service's
 * status. The Service is *releasing* the address until `free` is called with a status that lacks
 * it. Without this rule, two Services could have one address in their statuses.
 */
import type { Pool } from "../config/config.ts";
import { includesAddress, type IpAddress, sameAddresses } from "../net/ip-address.ts";
import { isSameExcept } from "../same-fields.ts";
import {
  type AdoptOptions,
  allAddressesOf,
  type AllocationChange,
  type Decision,
  type Allocation,
  filterFormer,
  type FormerAddresses,
  type KnownRequest,
  type ObservedAddresses,
} from "./allocation.ts";
import { AllocatorState } from "./allocator-state.ts";
import { type DecisionContext, decide } from "./decide.ts";
import { PoolSet } from "./pool-set.ts";
import type { LeftAllocation, RememberedAddresses } from "./remembered-addresses.ts";
import { AddressSearch } from "./search.ts";
import type { ServicesOnAddress, SharingConfig } from "./sharing.ts";

/** Assigns the addresses of the pools to Services, and tracks which addresses are free. */
export class Allocator {
  readonly #state: AllocatorState;
  readonly #onChange: (address: IpAddress) => void;
  /** By Service: addresses that are no longer allocated to it, but may still be in its status. */
  readonly #releasing = new Map<string, readonly IpAddress[]>();

  /**
   * Creates an allocator without pools.
   *
   * @param onChange Called when the users of an address change, or it's remembered for a Service
   *   that has left. It must not modify the allocator.
   */
  constructor(onChange: (address: IpAddress) => void = () => {}) {
    this.#state = new AllocatorState(onChange);
    this.#onChange = onChange;
  }

  get pools(): PoolSet {
    return this.#state.pools;
  }

  /** The allocation of each Service that has addresses, by "namespace/name". */
  get allocations(): ReadonlyMap<string, Allocation> {
    return this.#state.allocations;
  }

  /** What Services had when they were deleted, or stopped being load balancers. */
  get remembered(): Pick<RememberedAddresses, "add" | "expire" | "list" | "of"> {
    return this.#state.remembered;
  }

  /** Replaces the pools. Services keep their addresses until their next decision. */
  setPools(pools: ReadonlyMap<string, Pool>): void {
    this.#state.pools = new PoolSet(pools);
    this.#state.usage.setPools(this.pools);
    for (const service of this.allocations.keys()) this.#updateWithoutPool(service);
  }

  /** Computes which addresses the Service should have now, and changes nothing. */
  decide(request: KnownRequest, context: DecisionContext = {}): Decision {
    return decide(this.#state, request, context);
  }

  /** Stores the new allocation of a Service, which starts to release any address that it loses. */
  commit({ service, allocation, former, partner }: AllocationChange): void {
    const { allocations, usage, newlyAssigned } = this.#state;
    const { addresses: allocated = [], sharing: formerSharing } = allocations.get(service) ?? {};
    const { addresses = [], sharing } = allocation ?? {};
    const hasSameSharing = isSameExcept(formerSharing, sharing);
    const given = without(allocated, addresses);
    const gained = without(addresses, allocated);
    const left = allocation === undefined ? [] : this.#endRemembering(service, gained);
    for (const address of given) usage.change(address, (each) => each.startRelease(service));
    for (const address of hasSameSharing ? without(addresses, allocated) : addresses) {
      usage.change(address, (each) => each.assign(service, sharing));
    }
    this.#setReleasing(service, [...given, ...without(this.#releasingOf(service), addresses)]);
    if (allocation === undefined) allocations.delete(service);
    else allocations.set(service, allocation);
    this.#updateWithoutPool(service);
    const stillNew = without(newlyAssigned.get(service) ?? [], given);
    const added = without(gained, [...this.#state.lost.addressesOf(service), ...left]);
    if (allocation === undefined) newlyAssigned.delete(service);
    else newlyAssigned.set(service, [...stillNew, ...added]);
    for (const address of gained) this.#endReturnsTo(address, service);
    this.setFormer(service, former);
    if (partner !== undefined) this.commit(partner);
  }

  /**
   * Allocates the addresses in its status to a Service that has no allocation yet. The status is
   * the only record of what was assigned before a restart. Addresses that Herald didn't assign must
   * all be in one pool. An address with a sharing conflict is skipped, unless `mayConflict` is set.
   */
  adopt(
    service: string,
    inStatus: readonly IpAddress[],
    { sharing, pool: former, mayConflict = false, despite }: AdoptOptions = {},
  ): void {
    const addresses: IpAddress[] = [];
    for (const address of inStatus) {
      if (addresses.some((other) => other.family === address.family)) continue;
      const hasPool = (former ?? this.pools.poolOfAll([...addresses, address])) !== undefined;
      const conflict = this.#state.usage.conflict(address, service, sharing, "stay");
      if (hasPool && (mayConflict || conflict === undefined)) addresses.push(address);
    }
    const pool = former ?? this.pools.poolOfAll(addresses)?.name;
    if (pool === undefined || addresses.length === 0) return;
    this.commit({
      service,
      allocation: { addresses, pool, sharing, ...(despite && { despite }) },
      former: this.formerOf(service),
    });
    this.#state.newlyAssigned.delete(service);
  }

  /** The addresses that the Service gets back once it may have them again. */
  formerOf(service: string): FormerAddresses | undefined {
    return this.#state.former.get(service);
  }

  /** The Services that have lost the address, and get it back once they may have it again. */
  formerOwnersOf(address: IpAddress): string[] {
    return this.#state.lost.usersOf(address).toArray();
  }

  /** Replaces the addresses that the Service gets back. With undefined, it gets none back. */
  setFormer(service: string, former: FormerAddresses | undefined): void {
    const state = this.#state;
    if (former !== undefined) state.former.set(service, former);
    else if (!state.former.delete(service)) return;
    const lost = without(allAddressesOf(former), this.allocations.get(service)?.addresses ?? []);
    // The index keeps the order of the losses, in which other Services get these addresses.
    if (sameAddresses(state.lost.addressesOf(service), lost)) return;
    for (const address of without(state.lost.replace(service, lost), lost)) {
      this.pools.rangeOf(address)?.reconsider(address.value);
    }
  }

  /**
   * Takes over the former addresses that an earlier controller has recorded, except any that
   * another Service has got since. Call it after the other Services have been adopted.
   */
  adoptFormer(service: string, former: FormerAddresses, sharing: SharingConfig | undefined): void {
    const remaining = filterFormer(former, (address) => {
      const kind = this.#state.usage.on(address).conflict(service, sharing)?.kind;
      return kind !== "exclusive" && kind !== "key";
    });
    if (remaining !== undefined) this.setFormer(service, remaining);
  }

  /**
   * Takes over a record of an earlier controller, without what a Service has got since. Call it
   * for the oldest record first, after the Services have been adopted.
   */
  adoptRemembered(record: LeftAllocation): void {
    if (this.allocations.has(record.service)) return;
    const { usage, remembered } = this.#state;
    const addresses = record.addresses.filter((each) => usage.on(each).soleOwner === undefined);
    if (addresses.length > 0) remembered.add({ ...record, addresses });
  }

  /**
   * Records which addresses a Service ("namespace/name") or a Node requests, uses without Herald,
   * or has in its status, so that other Services don't get them. It allocates nothing.
   */
  observe(
    user: string,
    { requested = [], elsewhere = [], inStatus = [] }: ObservedAddresses,
  ): void {
    const state = this.#state;
    const allocated = this.allocations.get(user)?.addresses ?? [];
    const formerRequest = state.requested.replace(user, without(requested, allocated));
    const formerUse = state.usedElsewhere.replace(user, elsewhere);
    for (const address of [...formerRequest, ...formerUse]) {
      this.pools.rangeOf(address)?.reconsider(address.value);
    }
    if (!sameAddresses(formerUse, elsewhere)) {
      for (const address of [...formerUse, ...elsewhere]) this.#onChange(address);
    }
    const more = without(inStatus, [...allocated, ...this.#releasingOf(user)]);
    for (const address of more) state.usage.change(address, (each) => each.startRelease(user));
    this.#setReleasing(user, [...this.#releasingOf(user), ...more]);
  }

  /** Frees and returns the addresses that the Service is releasing, except those in its status. */
  free(service: string, inStatus: readonly IpAddress[] = []): readonly IpAddress[] {
    const freed = without(this.#releasingOf(service), inStatus);
    for (const address of freed) {
      this.#state.usage.change(address, (each) => each.remove(service));
    }
    this.#setReleasing(service, without(this.#releasingOf(service), freed));
    return freed;
  }

  /** Releases and frees all addresses of a deleted Service at once, and returns them. */
  release(service: string): readonly IpAddress[] {
    this.observe(service, {});
    this.commit({ service });
    return this.free(service);
  }

  /**
   * Records that the machine with this MAC address uses the address, which is then assigned only as
   * a last resort. Returns false if the address was avoided already, or too many addresses are.
   */
  avoid(address: IpAddress, mac: string, isUnconfirmed = false): boolean {
    return this.#state.avoided.add(address, mac, isUnconfirmed);
  }

  /** The Services that the address is allocated to, or that are still releasing it. */
  servicesOn(address: IpAddress): Pick<ServicesOnAddress, "size" | "names" | "hasOtherReleasing"> {
    return this.#state.usage.on(address);
  }

  /** A Node, or a Service other than `service`, that uses the address without an allocation. */
  otherUserOf(address: IpAddress, service: string): string | undefined {
    return this.#state.otherUserOf(address, service);
  }

  /** The name of a node that has the address itself. */
  nodeWith(address: IpAddress): string | undefined {
    return this.#state.nodeWith(address);
  }

  /** Whether a node or another machine has the address. */
  isOfOtherHost(address: IpAddress): boolean {
    return this.#state.isOfOtherHost(address);
  }

  /** Why the Service can't have the address, in sentences. Undefined if nothing is in the way. */
  whyNot(request: KnownRequest, address: IpAddress): string | undefined {
    const refusal = new AddressSearch(this.#state, request).validate([address]);
    if (refusal !== undefined) return refusal.message;
    const node = this.nodeWith(address);
    if (node !== undefined) return `It's an address of Node ${node}.`;
    const mac = this.#state.avoided.machineAt(address);
    if (mac === undefined) return undefined;
    return `The MAC address ${mac} answers ARP or NDP for it, so another machine may use it.`;
  }

  /**
   * Forgets and returns what a Service that has an allocation again had left. An address that it's
   * about to gain is no longer remembered for others either, unless they may have shared it.
   */
  #endRemembering(service: string, gained: readonly IpAddress[]): readonly IpAddress[] {
    const { remembered, usage } = this.#state;
    const left = remembered.of(service)?.addresses ?? [];
    remembered.forget(service);
    for (const address of without(gained, left)) {
      if (usage.on(address).key === undefined) remembered.forgetAddress(address);
    }
    return left;
  }

  /** Nobody gets an address back once another Service has got it, unless they had shared it. */
  #endReturnsTo(address: IpAddress, newOwner: string): void {
    if (includesAddress(this.#state.lost.addressesOf(newOwner), address)) return;
    for (const service of this.formerOwnersOf(address)) {
      const isOther = (each: IpAddress): boolean => !includesAddress([address], each);
      this.setFormer(service, filterFormer(this.formerOf(service), isOther));
    }
  }

  #releasingOf(service: string): readonly IpAddress[] {
    return this.#releasing.get(service) ?? [];
  }

  #setReleasing(service: string, addresses: readonly IpAddress[]): void {
    if (addresses.length > 0) this.#releasing.set(service, addresses);
    else this.#releasing.delete(service);
  }

  #updateWithoutPool(service: string): void {
    const { servicesWithoutPool } = this.#state;
    const allocation = this.allocations.get(service);
    const hasNoPool = (address: IpAddress): boolean =>
      this.pools.poolOfAll([address], allocation) === undefined;
    if (allocation?.addresses.some(hasNoPool) === true) servicesWithoutPool.add(service);
    else servicesWithoutPool.delete(service);
  }
}

function without(addresses: readonly IpAddress[], others: readonly IpAddress[]): IpAddress[] {
  return addresses.filter((address) => !includesAddress(others, address));
}
