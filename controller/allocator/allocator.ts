/**
 * The allocator decides which Service has which addresses. It is pure: no clock, no randomness, no
 * API server.
 *
 * Automatic assignment first tries the pools whose serviceAllocation includes the Service, by
 * priority and then by name. Then it tries the pools without serviceAllocation, by name
 * (docs/concepts/address-assignment.md). In a pool, ranges are tried in the order of the spec, and
 * the lowest address comes first.
 *
 * An address that a Service gave up isn't free at once, because the Service's status may still show
 * it. The address is "leaving" until `settle` reports that the status doesn't show it any more.
 * Without this rule, two Services could show one address.
 */
import type { Pool } from "../../lib/config/config.ts";
import {
  compareIpAddresses,
  formatIpAddress,
  includesAddress,
  type IpAddress,
  type IpFamily,
  parseIpAddress,
} from "../../lib/net/ip-address.ts";
import type {
  AllocationRequest,
  AllocationResult,
  Holding,
  KeepRequest,
  Refusal,
} from "./allocation.ts";
import { Avoided } from "./avoided.ts";
import { type AddressCount, PoolSet } from "./pool-set.ts";
import {
  addressList,
  refuse,
  refuseAddress,
  refuseExhausted,
  refusePool,
  refuseOutsidePools,
  refuseUnknownPool,
  refuseWithoutPools,
} from "./refusals.ts";
import { Occupants, sameTerms, type SharingConflict, type SharingTerms } from "./sharing.ts";

const FAMILIES: readonly IpFamily[] = ["IPv4", "IPv6"];

export class Allocator {
  #pools = new PoolSet(new Map());
  readonly #holdings = new Map<string, Holding>();
  /** By Service: addresses that it gave up, but may still show in its status. */
  readonly #leaving = new Map<string, readonly IpAddress[]>();
  /** By address. A Service that has an address for itself is stored by its name, to save memory. */
  readonly #occupants = new Map<string, string | Occupants>();
  /** By sharing key, then by text: the addresses that are shared with it. */
  readonly #shared = new Map<string, Map<string, IpAddress>>();
  /** The Services whose addresses are in no pool any more. They will need others. */
  readonly #orphans = new Set<string>();
  readonly avoided = new Avoided();

  /**
   * Replaces the pools. Services hold what they have, also if no pool has it any more, until the
   * next request.
   */
  setPools(pools: ReadonlyMap<string, Pool>): void {
    this.#pools = new PoolSet(pools);
    for (const address of this.#occupants.keys()) this.#countIn(parseIpAddress(address));
    for (const service of this.#holdings.keys()) this.#updateOrphan(service);
  }

  /** By name, sorted. */
  get pools(): ReadonlyMap<string, Pool> {
    return this.#pools.pools;
  }

  /** Undefined when there is no such pool. */
  count(name: string, family: IpFamily): AddressCount | undefined {
    const pool = this.pools.get(name);
    return pool === undefined ? undefined : this.#pools.count(pool, family);
  }

  holding(service: string): Holding | undefined {
    return this.#holdings.get(service);
  }

  /** By Service. */
  holdings(): ReadonlyMap<string, Holding> {
    return this.#holdings;
  }

  /** The name of the pool that has the address, or undefined. */
  poolOf(address: IpAddress): string | undefined {
    return this.#pools.rangeOf(address)?.pool.name;
  }

  /** The first Services that hold the address or are leaving it, sorted. */
  occupantsOf(address: IpAddress, limit = Infinity): readonly string[] {
    return this.#on(address).names(limit);
  }

  /** The addresses that the Service gave up and may still show. */
  #left(service: string): readonly IpAddress[] {
    return this.#leaving.get(service) ?? [];
  }

  /** Whether another Service is leaving the address and may still show it. */
  isLeftByOthers(address: IpAddress, service: string): boolean {
    return this.#on(address).isLeftByOthers(service);
  }

  /** Why the Service can't have the address because of others; undefined when it could. */
  #refusalAt(
    address: IpAddress,
    service: string,
    terms: SharingTerms | undefined,
  ): Refusal | undefined {
    const occupants = this.#on(address);
    const conflict = this.#conflict(
      address,
      service,
      terms,
      occupants.isHeldBy(service) ? "stay" : "join",
    );
    return conflict === undefined
      ? undefined
      : refuseAddress({ address, occupants, service, terms }, conflict);
  }

  /**
   * Gives a Service that holds nothing the addresses that its status shows. The status is the only
   * record of what was assigned before a restart. If Herald didn't assign them from a pool, they
   * must be of one pool, and no other Service may hold them on other terms.
   */
  adopt(
    service: string,
    shown: readonly IpAddress[],
    {
      sharing,
      pool: former,
    }: { readonly sharing?: SharingTerms | undefined; readonly pool?: string | undefined } = {},
  ): void {
    const adopted: IpAddress[] = [];
    for (const address of shown) {
      const pool = this.poolOf(address);
      const fits =
        former !== undefined ||
        (pool !== undefined &&
          adopted.every((other) => this.poolOf(other) === pool) &&
          this.#conflict(address, service, sharing, "stay") === undefined);
      if (fits && adopted.every((other) => other.family !== address.family)) adopted.push(address);
    }
    this.#hold(service, adopted, sharing, former);
  }

  /**
   * Why the Service can't have these addresses, by default those that it holds. Undefined when it
   * can.
   */
  validate(
    request: KeepRequest & Pick<AllocationRequest, "pool">,
    addresses = this.#heldOf(request),
  ): Refusal | undefined {
    if (addresses.length === 0) return undefined;
    const { service, sharing, pool: named, admits } = request;
    const outside = addresses.find((address) => this.#poolOfAll(service, [address]) === undefined);
    if (outside !== undefined) return refuseOutsidePools(outside, [...this.pools.values()]);
    const pool = this.#poolOfAll(service, addresses);
    if (pool === undefined) {
      return refuse(
        "AddressesInDifferentPools",
        `${addressList(addresses)} are in different pools. Request two addresses of the same pool.`,
      );
    }
    if (named !== undefined && named !== pool.name) {
      return refuse(
        "AddressNotInRequestedPool",
        `The requested pool "${named}" doesn't contain ${addressList(addresses)}. Pool "${pool.name}" does. Correct the request.`,
      );
    }
    if (!admits(pool)) return refusePool(pool);
    return addresses
      .map((address) => this.#refusalAt(address, service, sharing))
      .find((refusal) => refusal !== undefined);
  }

  /** The Service keeps what it holds, although there is a violation. */
  forceKeep(request: KeepRequest): void {
    this.#hold(
      request.service,
      this.#heldOf(request),
      request.sharing,
      this.#holdings.get(request.service)?.pool,
    );
  }

  #heldOf({ service, families }: KeepRequest): readonly IpAddress[] {
    return (this.#holdings.get(service)?.addresses ?? []).filter(({ family }) =>
      families.includes(family),
    );
  }

  /**
   * The Service keeps what it holds and may keep, on the terms of the request, and gives up the
   * rest.
   */
  keep(request: KeepRequest): void {
    this.#hold(request.service, this.#keepable(request), request.sharing);
  }

  /** Whether `keep` would take an address away. */
  isLosing(request: KeepRequest): boolean {
    return this.#keepable(request).length < this.#heldOf(request).length;
  }

  #keepable(request: KeepRequest): readonly IpAddress[] {
    const pool = this.#currentPool(request.service);
    const kept =
      pool !== undefined && request.admits(pool) ? this.#kept(pool, request, request.families) : [];
    return request.oneIsEnough || kept.length === request.families.length ? kept : [];
  }

  /** The Service gives up its addresses. `settle` frees them. */
  leave(service: string): void {
    this.#hold(service, [], undefined);
  }

  /**
   * Treats addresses that the Service shows without holding them as given up: no other Service gets
   * them before `settle`, even if their pool is created later. A Service that holds them keeps
   * them.
   */
  guard(service: string, shown: readonly IpAddress[]): void {
    const known = [...(this.#holdings.get(service)?.addresses ?? []), ...this.#left(service)];
    const more = shown.filter((address) => !includesAddress(known, address));
    for (const address of more) this.#change(address, (occupants) => occupants.leave(service));
    this.#setLeaving(service, [...this.#left(service), ...more]);
  }

  /**
   * Takes the Service off the addresses that it gave up and doesn't show any more. Returns these
   * addresses.
   */
  settle(service: string, shown: readonly IpAddress[] = []): readonly IpAddress[] {
    const leaving = this.#left(service);
    const left = leaving.filter((address) => !includesAddress(shown, address));
    for (const address of left) this.#change(address, (occupants) => occupants.remove(service));
    this.#setLeaving(
      service,
      leaving.filter((address) => includesAddress(shown, address)),
    );
    return left;
  }

  /** The Service was deleted: frees all its addresses at once and returns them. */
  release(service: string): readonly IpAddress[] {
    this.leave(service);
    return this.settle(service);
  }

  /**
   * Finds addresses for a request and assigns them. They replace what the Service holds. If the
   * request is refused, the Service keeps what it holds.
   */
  allocate(request: AllocationRequest): AllocationResult {
    const found =
      request.addresses.length > 0 ? this.#findRequested(request) : this.#findAutomatic(request);
    if ("kind" in found) return found;
    this.#hold(request.service, found, request.sharing);
    return {
      kind: "assigned",
      addresses: found,
      pool: this.#holdings.get(request.service)?.pool ?? "",
    };
  }

  /**
   * If other machines use what the Service holds, it gets something else. It keeps what it holds if
   * there is nothing better.
   */
  avoidConflicts(request: AllocationRequest): void {
    const held = this.#holdings.get(request.service);
    if (held?.addresses.some((address) => this.avoided.has(address)) !== true) return;
    this.leave(request.service);
    const found = this.allocate({
      ...request,
      oneIsEnough: request.oneIsEnough && held.addresses.length < request.families.length,
    });
    if (found.kind === "refused" || found.addresses.some((address) => this.avoided.has(address))) {
      this.#hold(request.service, held.addresses, held.sharing, held.pool);
    }
  }

  /**
   * Lets two Services exchange their addresses if each of them requests what the other one holds.
   * Returns whether they did.
   */
  swap(a: AllocationRequest, b: AllocationRequest): boolean {
    const forA = this.#holdings.get(b.service);
    const forB = this.#holdings.get(a.service);
    if (
      forA === undefined ||
      forB === undefined ||
      !this.#isRequested(forA, a) ||
      !this.#isRequested(forB, b)
    ) {
      return false;
    }
    this.#hold(a.service, forA.addresses, a.sharing);
    this.#hold(b.service, forB.addresses, b.sharing);
    return true;
  }

  /** Whether the request is met by exactly what one other Service holds alone. */
  #isRequested({ addresses, pool: name }: Holding, request: AllocationRequest): boolean {
    const pool = this.pools.get(name);
    const isMeant = addresses.every((address) => includesAddress(request.addresses, address));
    const fits =
      addresses.length === request.families.length &&
      addresses.every(({ family }) => request.families.includes(family));
    return (
      isMeant &&
      fits &&
      pool !== undefined &&
      request.admits(pool) &&
      addresses.every((address) => this.#on(address).size === 1)
    );
  }

  /** From now on, the Service holds these addresses, and no others. */
  #hold(
    service: string,
    addresses: readonly IpAddress[],
    sharing: SharingTerms | undefined,
    pool = this.#poolOfAll(service, addresses)?.name,
  ): void {
    const before = this.#holdings.get(service);
    const held = before?.addresses ?? [];
    const hasSameTerms = sameTerms(before?.sharing, sharing);
    if (
      held.length === addresses.length &&
      addresses.every((address) => includesAddress(held, address)) &&
      before?.pool === pool &&
      hasSameTerms
    ) {
      return;
    }
    const given = held.filter((address) => !includesAddress(addresses, address));
    for (const address of given) this.#change(address, (occupants) => occupants.leave(service));
    for (const address of addresses) {
      if (!hasSameTerms || !includesAddress(held, address)) {
        this.#change(address, (occupants) => occupants.hold(service, sharing));
      }
    }
    this.#setLeaving(service, [
      ...given,
      ...this.#left(service).filter((address) => !includesAddress(addresses, address)),
    ]);
    if (pool === undefined || addresses.length === 0) this.#holdings.delete(service);
    else this.#holdings.set(service, { addresses, pool, sharing });
    this.#updateOrphan(service);
  }

  #updateOrphan(service: string): void {
    const held = this.#holdings.get(service)?.addresses ?? [];
    if (held.some((address) => this.#poolOfAll(service, [address]) === undefined)) {
      this.#orphans.add(service);
    } else {
      this.#orphans.delete(service);
    }
  }

  /** How many Services may need an address of this pool, because theirs is in no pool any more. */
  #orphansFor({ name, autoAssign, serviceAllocation }: Pool): number {
    if (autoAssign && serviceAllocation === undefined) return this.#orphans.size;
    return [...this.#orphans].filter((service) => this.#holdings.get(service)?.pool === name)
      .length;
  }

  #setLeaving(service: string, addresses: readonly IpAddress[]): void {
    if (addresses.length > 0) this.#leaving.set(service, addresses);
    else this.#leaving.delete(service);
  }

  /** The Services on the address. */
  #on(address: IpAddress): Occupants {
    const known = this.#occupants.get(formatIpAddress(address));
    if (known instanceof Occupants) return known;
    const occupants = new Occupants();
    if (known !== undefined) occupants.hold(known, undefined);
    return occupants;
  }

  /** Changes who is on the address. Keeps the counts and the list of shared addresses up to date. */
  #change(address: IpAddress, change: (occupants: Occupants) => void): void {
    const text = formatIpAddress(address);
    const occupants = this.#on(address);
    const { key: keyBefore = "", size: sizeBefore } = occupants;
    change(occupants);
    const { key = "", size } = occupants;
    if (size > 0) this.#occupants.set(text, occupants.soleOwner ?? occupants);
    else this.#occupants.delete(text);
    if (sizeBefore === 0 && size > 0) this.#countIn(address);
    if (sizeBefore > 0 && size === 0) this.#pools.rangeOf(address)?.free(address.value);
    if (key === keyBefore) return;
    const shared = this.#shared.get(keyBefore);
    shared?.delete(text);
    if (shared?.size === 0) this.#shared.delete(keyBefore);
    if (key !== "") {
      this.#shared.set(
        key,
        (this.#shared.get(key) ?? new Map<string, IpAddress>()).set(text, address),
      );
    }
  }

  #countIn(address: IpAddress): void {
    const range = this.#pools.rangeOf(address);
    if (range !== undefined) range.inUse += 1n;
  }

  /**
   * Why the Service can't be on the address together with the others there. "stay": the Service is
   * there already, so that those who are leaving don't count.
   */
  #conflict(
    address: IpAddress,
    service: string,
    terms: SharingTerms | undefined,
    mode: "join" | "stay",
  ): SharingConflict | undefined {
    const occupants = this.#on(address);
    return mode === "join" && occupants.isLeftByOthers(service)
      ? { kind: "exclusive" }
      : occupants.conflict(service, terms);
  }

  /** The pool that now has the first address of the Service. */
  #currentPool(service: string): Pool | undefined {
    const held = this.#holdings.get(service)?.addresses ?? [];
    return held
      .map((address) => this.#poolOfAll(service, [address]))
      .find((pool) => pool !== undefined);
  }

  /**
   * The pool that has these addresses. A pool with an error has those that the Service got from it
   * before.
   */
  #poolOfAll(service: string, addresses: readonly IpAddress[]): Pool | undefined {
    const { pool = "", addresses: held = [] } = this.#holdings.get(service) ?? {};
    const former = this.pools.get(pool);
    return (
      this.#pools.poolOfAll(addresses) ??
      (former?.hasError === true && addresses.every((address) => includesAddress(held, address))
        ? former
        : undefined)
    );
  }

  /**
   * What the Service holds of this pool and these families, and may keep as far as others are
   * concerned.
   */
  #kept(
    pool: Pool,
    { service, sharing }: KeepRequest,
    families: readonly IpFamily[],
  ): readonly IpAddress[] {
    const held = this.#holdings.get(service)?.addresses ?? [];
    return held.filter(
      (address) =>
        this.#poolOfAll(service, [address]) === pool &&
        families.includes(address.family) &&
        this.#conflict(address, service, sharing, "stay") === undefined,
    );
  }

  /** Requested addresses, and a free one of the same pool for each family without a request. */
  #findRequested(request: AllocationRequest): readonly IpAddress[] | Refusal {
    const { addresses, families, oneIsEnough } = request;
    if (addresses.some(({ family }) => !families.includes(family))) {
      return refuse(
        "FamilyMismatch",
        `This Service needs one ${families.join(" and one ")} address, but it requests ${addressList(addresses)}. Correct the request.`,
      );
    }
    const violation = this.validate(request, addresses);
    const pool = this.#poolOfAll(request.service, addresses);
    if (violation !== undefined || pool === undefined) return violation ?? addresses;
    const open = families.filter((family) =>
      addresses.every((address) => address.family !== family),
    );
    const found = [
      ...addresses,
      ...open.flatMap((family) => this.#findInPool(pool, request, [family]) ?? []),
    ];
    if (found.length < families.length && !oneIsEnough) {
      return this.#exhausted({ ...request, pool: pool.name }, [pool]);
    }
    const held = this.#holdings.get(request.service)?.addresses ?? [];
    // The order of the request doesn't matter to a Service that has these addresses already.
    return held.length === found.length && held.every((address) => includesAddress(found, address))
      ? held
      : found;
  }

  #findAutomatic(request: AllocationRequest): readonly IpAddress[] | Refusal {
    const { families, oneIsEnough, admits } = request;
    const named = request.pool === undefined ? undefined : this.pools.get(request.pool);
    if (
      request.pool !== undefined &&
      (named === undefined ||
        (named.hasError === true && this.#currentPool(request.service) !== named))
    ) {
      return refuseUnknownPool(request.pool, named);
    }
    if (named !== undefined && !admits(named)) return refusePool(named);
    const current = this.#currentPool(request.service);
    if (current !== undefined && admits(current) && (named ?? current) === current) {
      const kept = this.#kept(current, request, families);
      const found =
        this.#findInPool(current, request, families) ??
        (oneIsEnough && kept.length > 0 ? kept : undefined);
      if (found !== undefined) return found;
    }
    const groups = named === undefined ? this.#pools.automatic(admits) : [[named]];
    // A Service that is content with one address gets it from its primary family if possible.
    const choices =
      families.length > 1 && oneIsEnough
        ? [families, ...families.map((family) => [family])]
        : [families];
    for (const group of groups) {
      for (const choice of choices) {
        for (const pool of group) {
          const found = this.#findInPool(pool, request, choice);
          if (found !== undefined) return found;
        }
      }
    }
    return this.#exhausted(request, groups.flat());
  }

  /** One address of each family. Addresses of this pool that the Service holds stay, and stay first. */
  #findInPool(
    pool: Pool,
    request: AllocationRequest,
    families: readonly IpFamily[],
  ): readonly IpAddress[] | undefined {
    const kept = this.#kept(pool, request, families);
    let found = kept;
    for (const family of FAMILIES) {
      if (!families.includes(family) || kept.some((address) => address.family === family)) continue;
      const address = this.#lowest(pool, family, request);
      if (address === undefined) return undefined;
      found = found.concat(address);
    }
    return found;
  }

  /**
   * The lowest address that the Service can share, or else the first free one. Avoided ones come
   * last.
   */
  #lowest(
    pool: Pool,
    family: IpFamily,
    { service, sharing }: AllocationRequest,
  ): IpAddress | undefined {
    const canJoin = (address: IpAddress): boolean =>
      this.#conflict(address, service, sharing, "join") === undefined;
    const [shared] = this.#sharedIn(pool, family, sharing)
      .filter((address) => !this.avoided.has(address) && canJoin(address))
      .sort(compareIpAddresses);
    if (shared !== undefined) return shared;
    // Services that had an address come before those that never had one.
    const orphans = this.#orphans.has(service) ? 0 : this.#orphansFor(pool);
    if (orphans > 0 && this.#pools.count(pool, family).available <= orphans) return undefined;
    for (const range of this.#pools.rangesIn(pool, family)) {
      const free = range.lowestFree(
        (address) => this.#occupants.has(formatIpAddress(address)) || this.avoided.has(address),
      );
      if (free !== undefined) return free;
    }
    return this.avoided
      .list()
      .find(
        (address) =>
          address.family === family && this.poolOf(address) === pool.name && canJoin(address),
      );
  }

  /** The pool's addresses that are shared with the same key. */
  #sharedIn(
    { name }: Pool,
    family: IpFamily,
    terms: SharingTerms | undefined,
  ): readonly IpAddress[] {
    const shared = [...(this.#shared.get(terms?.key ?? "")?.values() ?? [])];
    return shared.filter((address) => address.family === family && this.poolOf(address) === name);
  }

  #exhausted(request: AllocationRequest, pools: readonly Pool[]): Refusal {
    if (pools.length === 0) return refuseWithoutPools([...this.pools.values()]);
    const { families, oneIsEnough, service, sharing } = request;
    const has = (pool: Pool, family: IpFamily): boolean =>
      (pool.declared ?? pool.ranges).some((range) => range.family === family);
    const suits = (pool: Pool): boolean =>
      oneIsEnough
        ? families.some((family) => has(pool, family))
        : families.every((family) => has(pool, family));
    const refusal = refuseExhausted(request, pools.some(suits));
    if (refusal.reason !== "NoFreeAddress") return refusal;
    // If Services with the same key are there, it helps more to know why this one can't join them.
    for (const pool of pools) {
      for (const family of families.filter(
        (each) => this.#lowest(pool, each, request) === undefined,
      )) {
        const [address] = [...this.#sharedIn(pool, family, sharing)].sort(compareIpAddresses);
        const conflict =
          address === undefined ? undefined : this.#refusalAt(address, service, sharing);
        if (conflict !== undefined) {
          return { ...conflict, message: `No free address is left. ${conflict.message}` };
        }
      }
    }
    return refusal;
  }
}
