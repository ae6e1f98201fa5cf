/** Everything that uses or wants addresses, and the order in which free ones are assigned. */
import { compareIpAddresses, type IpAddress } from "../../lib/net/ip-address.ts";
import { Avoided } from "./avoided.ts";
import { Occupancy } from "./occupancy.ts";
import { OtherUses } from "./other-uses.ts";
import type { PoolRange } from "./pool-range.ts";
import { Requested } from "./requested.ts";

export class AddressUses {
  readonly occupancy = new Occupancy();
  readonly requested = new Requested();
  readonly others = new OtherUses();
  readonly avoided = new Avoided();

  /** A Service or Node that uses the address, other than `service` and the address's holders. */
  otherUserOf(address: IpAddress, service: string | undefined): string | undefined {
    return this.others
      .usersOf(address)
      .find((user) => user !== service && !this.occupancy.on(address).isHeldBy(user));
  }

  /**
   * The lowest address that no other Service uses or requests, from the first range that has one.
   * If there is none, the result is an address that another Service only requests, and as a last
   * resort an external IP or a Node's address. An avoided address is never returned.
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
