/** The state of the allocator: everything that has, uses, or wants addresses. */
import type { Pool } from "../../lib/config/config.ts";
import { compareIpAddresses, type IpAddress } from "../../lib/net/ip-address.ts";
import { AddressIndex } from "./address-index.ts";
import type { Holding } from "./allocation.ts";
import { Avoided } from "./avoided.ts";
import { Occupancy } from "./occupancy.ts";
import type { PoolRange } from "./pool-range.ts";
import { PoolSet } from "./pool-set.ts";

/** Only `Allocator` changes it. */
export class Ledger {
  pools = new PoolSet(new Map());
  /** By Service. */
  readonly holdings = new Map<string, Holding>();
  /** The Services whose addresses are no longer in any pool. They will need new ones. */
  readonly orphans = new Set<string>();
  readonly occupancy: Occupancy;
  /** `requested` and `elsewhere` of `Uses`. */
  readonly requested = new AddressIndex();
  readonly others = new AddressIndex();
  readonly avoided = new Avoided();

  constructor(onChange: (address: IpAddress) => void) {
    this.occupancy = new Occupancy(onChange);
  }

  /** How many Services may need an address of this pool, because theirs is in no pool any more. */
  orphansFor({ name, autoAssign, serviceAllocation }: Pool): number {
    if (autoAssign && serviceAllocation === undefined) return this.orphans.size;
    return [...this.orphans].filter((service) => this.holdings.get(service)?.pool === name).length;
  }

  /** A Service or Node that uses the address, other than `service` and the address's holders. */
  otherUserOf(address: IpAddress, service: string): string | undefined {
    return this.others
      .usersOf(address)
      .find((user) => user !== service && !this.occupancy.on(address).isHeldBy(user));
  }

  /**
   * The lowest address that no other Service uses or requests, from the first range that has one.
   * If there is none, the result is an address that another Service only requests, and as a last
   * resort one that is used elsewhere. An avoided address is never returned.
   */
  firstFree(ranges: readonly PoolRange[], service: string): IpAddress | undefined {
    const { occupancy, requested, others, avoided } = this;
    const isTaken = (address: IpAddress): boolean =>
      occupancy.isInUse(address) || avoided.has(address);
    const isWanted = (address: IpAddress): boolean => isTaken(address) || requested.has(address);
    // The Service's own external IPs are as good for it as any other address.
    const own = others
      .of(service)
      .filter((address) => !isWanted(address) && this.otherUserOf(address, service) === undefined);
    for (const range of ranges) {
      const free = range.lowestFree((address) => isWanted(address) || others.has(address));
      const choices = own.filter((address) => range.owns(address)).concat(free ?? []);
      if (choices.length > 0) return choices.sort(compareIpAddresses)[0];
    }
    const isFree = (address: IpAddress): boolean =>
      ranges.some((range) => range.owns(address)) && !isTaken(address);
    return (
      requested.list().find((address) => isFree(address) && !others.has(address)) ??
      others.list().find(isFree)
    );
  }
}
