/** The state of the allocator: everything that has, uses, or wants addresses. */
import type { Pool } from "../../lib/config/config.ts";
import { compareIpAddresses, type IpAddress } from "../../lib/net/ip-address.ts";
import { AddressIndex } from "./address-index.ts";
import { AddressUsage } from "./address-usage.ts";
import type { Allocation } from "./allocation.ts";
import { AvoidedAddresses } from "./avoided.ts";
import type { PoolRange } from "./pool-range.ts";
import { PoolSet } from "./pool-set.ts";

/** Only `Allocator` changes it. */
export class AllocatorState {
  pools = new PoolSet(new Map());
  /** By Service. */
  readonly allocations = new Map<string, Allocation>();
  /** The Services whose addresses are no longer in any pool. They will need new ones. */
  readonly servicesWithoutPool = new Set<string>();
  readonly usage: AddressUsage;
  /** `requested` and `elsewhere` of `ObservedAddresses`. */
  readonly requested = new AddressIndex();
  readonly usedElsewhere = new AddressIndex();
  readonly avoided = new AvoidedAddresses();

  constructor(onChange: (address: IpAddress) => void) {
    this.usage = new AddressUsage(onChange);
  }

  /** How many Services may need an address of this pool, because theirs is in no pool any more. */
  replacementsNeededFrom({ name, autoAssign, serviceAllocation }: Pool): number {
    if (autoAssign && serviceAllocation === undefined) return this.servicesWithoutPool.size;
    return [...this.servicesWithoutPool].filter(
      (service) => this.allocations.get(service)?.pool === name,
    ).length;
  }

  /** A Service or Node that uses the address, other than `service` and the address's holders. */
  otherUserOf(address: IpAddress, service: string): string | undefined {
    return this.usedElsewhere
      .usersOf(address)
      .find((user) => user !== service && !this.usage.on(address).isAllocatedTo(user));
  }

  /**
   * The lowest address that no other Service uses or requests, from the first range that has one.
   * If there is none, the result is an address that another Service only requests, and as a last
   * resort one that is used elsewhere. An avoided address is never returned.
   */
  firstFree(ranges: readonly PoolRange[], service: string): IpAddress | undefined {
    const { usage, requested, usedElsewhere, avoided } = this;
    const isTaken = (address: IpAddress): boolean => usage.isInUse(address) || avoided.has(address);
    const isWanted = (address: IpAddress): boolean => isTaken(address) || requested.has(address);
    // The Service's own external IPs are as good for it as any other address.
    const own = usedElsewhere
      .addressesOf(service)
      .filter((address) => !isWanted(address) && this.otherUserOf(address, service) === undefined);
    for (const range of ranges) {
      const free = range.lowestFree((address) => isWanted(address) || usedElsewhere.has(address));
      const choices = own.filter((address) => range.owns(address)).concat(free ?? []);
      if (choices.length > 0) return choices.sort(compareIpAddresses)[0];
    }
    const isFree = (address: IpAddress): boolean =>
      ranges.some((range) => range.owns(address)) && !isTaken(address);
    return (
      requested.list().find((address) => isFree(address) && !usedElsewhere.has(address)) ??
      usedElsewhere.list().find(isFree)
    );
  }
}
