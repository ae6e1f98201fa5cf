/** The state of the allocator: everything that has, uses, or wants addresses. */
import type { Pool } from "../config/config.ts";
import { compareIpAddresses, type IpAddress } from "../net/ip-address.ts";
import { AddressIndex } from "./address-index.ts";
import { AddressUsage } from "./address-usage.ts";
import type { Allocation, FormerAddresses } from "./allocation.ts";
import { AvoidedAddresses } from "./avoided.ts";
import type { PoolRange } from "./pool-range.ts";
import { PoolSet } from "./pool-set.ts";
import { RememberedAddresses } from "./remembered-addresses.ts";

/**
 * The pools, the allocations, and all other known uses of addresses. Only `Allocator` changes this
 * state. The code that decides on a request only reads it.
 */
export class AllocatorState {
  pools = new PoolSet(new Map());
  /** The allocation of each Service that has addresses, by "namespace/name". */
  readonly allocations = new Map<string, Allocation>();
  /** The Services whose addresses are no longer in any pool. They will need new ones. */
  readonly servicesWithoutPool = new Set<string>();
  readonly usage: AddressUsage;
  /** The addresses that Services request, but that aren't allocated to them. */
  readonly requested = new AddressIndex();
  /** The addresses of Nodes, of `spec.externalIPs`, and of the Services of other load balancers. */
  readonly usedElsewhere = new AddressIndex();
  /** By Service: the addresses that it gets back once it may have them again. */
  readonly former = new Map<string, FormerAddresses>();
  /** Those of the `former` addresses that their Services don't have now. */
  readonly lost = new AddressIndex();
  /**
   * By Service: the addresses that it has got for the first time from this allocator. It has had
   * its others before, so clients may know them, even if no node announces them now.
   */
  readonly newlyAssigned = new Map<string, readonly IpAddress[]>();
  readonly avoided = new AvoidedAddresses();
  readonly remembered: RememberedAddresses;

  constructor(onChange: (address: IpAddress) => void) {
    this.usage = new AddressUsage(onChange);
    this.remembered = new RememberedAddresses({
      onAdd: onChange,
      onForget: (address) => this.pools.rangeOf(address)?.reconsider(address.value),
    });
  }

  /** How many Services may need an address of this pool, because theirs is in no pool any more. */
  replacementsNeededFrom({ name, autoAssign, serviceAllocation }: Pool): number {
    if (autoAssign && serviceAllocation === undefined) return this.servicesWithoutPool.size;
    return [...this.servicesWithoutPool].filter(
      (service) => this.allocations.get(service)?.pool === name,
    ).length;
  }

  /** A Node, or a Service other than `service`, that uses the address without an allocation. */
  otherUserOf(address: IpAddress, service: string): string | undefined {
    return this.usedElsewhere
      .usersOf(address)
      .find((user) => user !== service && !this.usage.on(address).isAllocatedTo(user));
  }

  /** Whether a node or another machine has the address. */
  isOfOtherHost(address: IpAddress): boolean {
    return this.avoided.has(address) || this.nodeWith(address) !== undefined;
  }

  /** The name of a node that has the address itself. */
  nodeWith(address: IpAddress): string | undefined {
    return this.usedElsewhere.usersOf(address).find((user) => !user.includes("/"));
  }

  /**
   * How much harm it does if automatic assignment gives these addresses to the Service: 2 if one is
   * used elsewhere, 1 if another Service is to get one back, and otherwise 0.
   */
  harmOf(addresses: readonly IpAddress[], service: string): number {
    if (addresses.some((address) => this.otherUserOf(address, service) !== undefined)) return 2;
    return addresses.some((address) => this.lost.has(address)) ? 1 : 0;
  }

  /**
   * The lowest address that no other Service uses or wants, from the first range that has one. If
   * there is none, the result is the address that another Service has left first, then one that
   * another Service only requests, then one that a Service is to get back, and as a last resort one
   * in `usedElsewhere`. An address with an ARP or NDP conflict is never returned.
   */
  firstFree(ranges: readonly PoolRange[], service: string): IpAddress | undefined {
    // Otherwise, each Service that waits for a full pool would search the addresses of all others.
    if (ranges.every(({ inUse, usable }) => inUse === usable)) return undefined;
    const { usage, requested, lost, usedElsewhere, avoided, remembered } = this;
    const isTaken = (address: IpAddress): boolean => usage.isInUse(address) || avoided.has(address);
    const isWanted = (address: IpAddress): boolean =>
      isTaken(address) || requested.has(address) || lost.has(address);
    const isUnclaimed = (address: IpAddress): boolean =>
      !isWanted(address) && this.otherUserOf(address, service) === undefined;
    // The Service's own external IPs, and what it has left, are as good for it as any address.
    const own = [
      ...usedElsewhere.addressesOf(service),
      ...(remembered.of(service)?.addresses ?? []),
    ].filter((address) => isUnclaimed(address) && !remembered.isLeftByOther(address, service));
    for (const range of ranges) {
      const free = range.lowestFree(
        (address) => isWanted(address) || usedElsewhere.has(address) || remembered.has(address),
      );
      const choices = own.filter((address) => range.owns(address)).concat(free ?? []);
      if (choices.length > 0) return choices.sort(compareIpAddresses)[0];
    }
    const isFree = (address: IpAddress): boolean =>
      ranges.some((range) => range.owns(address)) && !isTaken(address);
    return (
      remembered
        .list()
        .flatMap(({ addresses }) => addresses)
        .find((address) => isFree(address) && isUnclaimed(address)) ??
      requested
        .list()
        .find((address) => isFree(address) && this.harmOf([address], service) === 0) ??
      lost.list().find((address) => isFree(address) && this.harmOf([address], service) === 1) ??
      usedElsewhere.list().find(isFree)
    );
  }
}
