/**
 * Looks for the addresses of one request. Changes nothing.
 *
 * Automatic assignment first tries the pools whose serviceAllocation includes the Service, by
 * priority and then by name. Then it tries the pools without serviceAllocation, by name
 * (docs/contributing/address-assignment.md). In a pool, ranges are tried in the order of the spec,
 * and the lowest address comes first.
 */
import type { Pool } from "../config/config.ts";
import { invariant } from "../invariant.ts";
import {
  compareIpAddresses,
  includesAddress,
  type IpAddress,
  type IpFamily,
  rangeContains,
  sameAddresses,
} from "../net/ip-address.ts";
import {
  type AllocationRequest,
  hasFamilies,
  type Allocation,
  type KnownRequest,
  type Refusal,
} from "./allocation.ts";
import type { AllocatorState } from "./allocator-state.ts";
import {
  refuseAddress,
  refuseDifferentPools,
  refuseExhausted,
  refuseFamily,
  refuseOtherPool,
  refuseOutsidePools,
  refusePool,
  refuseUnknownPool,
  refuseWithoutPools,
} from "./refusals.ts";

const FAMILIES: readonly IpFamily[] = ["IPv4", "IPv6"];

/** What a search assumes about the Service's past. */
interface SearchOptions {
  /** Ignore the Service's current allocation. */
  readonly isNew?: boolean;
  /** Addresses that the Service is getting back. It may share them as if it had never lost them. */
  readonly former?: readonly IpAddress[];
}

/** Finds and checks addresses for the request of one Service, in the allocator's current state. */
export class AddressSearch {
  /** The addresses that are allocated to the Service, except those of a family it no longer has. */
  readonly allocated: readonly IpAddress[];
  readonly #state: AllocatorState;
  readonly #request: AllocationRequest;
  readonly #allocation: Allocation | undefined;
  readonly #former: readonly IpAddress[];

  constructor(
    state: AllocatorState,
    request: KnownRequest,
    { isNew = false, former = [] }: SearchOptions = {},
  ) {
    this.#state = state;
    this.#former = former;
    this.#request = { addresses: [], ...request };
    this.#allocation = isNew ? undefined : state.allocations.get(request.service);
    const { addresses = [] } = this.#allocation ?? {};
    this.allocated = addresses.filter(({ family }) => request.families.includes(family));
  }

  /** Finds addresses for the request, or says why not. It prefers the Service's current ones. */
  find(): Allocation | Refusal {
    const { addresses, families } = this.#request;
    const found = addresses.length > 0 ? this.#findRequested() : this.#findAutomatic();
    if ("reason" in found) return found;
    invariant(
      found.every((each) => families.includes(each.family) && this.#refusalAt(each) === undefined),
      "a Service gets only addresses of its families that are free, or that it may share",
    );
    return this.allocationOf(found);
  }

  /** Why the Service can't have these addresses (by default its own), or undefined if it can. */
  validate(addresses = this.allocated): Refusal | undefined {
    if (addresses.length === 0) return undefined;
    const { service, pool: named } = this.#request;
    const outside = addresses.find((address) => this.#poolOf([address]) === undefined);
    if (outside !== undefined) {
      const user = this.#state.otherUserOf(outside, service);
      return refuseOutsidePools(outside, [...this.#state.pools.byName.values()], user);
    }
    const pool = this.#poolOf(addresses);
    if (pool === undefined) return refuseDifferentPools(addresses);
    if (named !== undefined && named !== pool.name) return refuseOtherPool(addresses, named, pool);
    if (!this.#admits(pool)) return refusePool(pool);
    return addresses.map((each) => this.#refusalAt(each)).find((each) => each !== undefined);
  }

  /** Those of its current addresses that the Service may keep, even if its request is refused. */
  keepable(): readonly IpAddress[] {
    const { families, preferDualStack } = this.#request;
    const pool = this.#currentPool();
    const kept = pool !== undefined && this.#admits(pool) ? this.#kept(pool, families) : [];
    return preferDualStack || kept.length === families.length ? kept : [];
  }

  /** Whether the status has an address that the Service may not share with another namespace. */
  hasCrossNamespaceConflict(inStatus: readonly IpAddress[]): boolean {
    const { service } = this.#request;
    return inStatus.some((address) => {
      const services = this.#state.usage.on(address);
      return services.isAllocatedInOtherNamespace(service) && !this.#canStay(address);
    });
  }

  /** Builds the allocation that gives these addresses to the Service. They must be in one pool. */
  allocationOf(addresses: readonly IpAddress[]): Allocation {
    const pool = this.#poolOf(addresses);
    const families = new Set(addresses.map(({ family }) => family));
    invariant(pool !== undefined, "a Service has addresses, and they have one pool");
    invariant(families.size === addresses.length, "a Service has one address per family at most");
    return { addresses, pool: pool?.name ?? "", sharing: this.#request.sharing };
  }

  /** Whether the pool admits the Service, or tolerates it and has one of its addresses. */
  #admits(pool: Pool): boolean {
    const { service, admits, tolerates } = this.#request;
    if (admits(pool)) return true;
    if (tolerates?.(pool) !== true) return false;
    const { addresses = [] } = this.#state.allocations.get(service) ?? {};
    return addresses.some((address) => this.#poolOf([address]) === pool);
  }

  #poolOf(addresses: readonly IpAddress[]): Pool | undefined {
    return this.#state.pools.poolOfAll(addresses, this.#allocation);
  }

  /** The pool that now has the first address of the Service. */
  #currentPool(): Pool | undefined {
    const pools = this.#allocation?.addresses.map((address) => this.#poolOf([address]));
    return pools?.find((pool) => pool !== undefined);
  }

  /** Why other Services keep this Service from having the address. Undefined if none does. */
  #refusalAt(address: IpAddress): Refusal | undefined {
    const { service, sharing } = this.#request;
    const services = this.#state.usage.on(address);
    const entry = includesAddress(this.#former, address) ? "return" : "join";
    const mode = services.isAllocatedTo(service) ? "stay" : entry;
    const conflict = this.#state.usage.conflict(address, service, sharing, mode);
    return conflict && refuseAddress({ address, services, service, sharing }, conflict);
  }

  #canStay(address: IpAddress): boolean {
    const { service, sharing } = this.#request;
    return this.#state.usage.conflict(address, service, sharing, "stay") === undefined;
  }

  /** The Service's addresses of this pool and these families that have no sharing conflict. */
  #kept(pool: Pool, families: readonly IpFamily[]): readonly IpAddress[] {
    return this.allocated.filter(
      (address) =>
        this.#poolOf([address]) === pool &&
        families.includes(address.family) &&
        this.#canStay(address),
    );
  }

  /** Requested addresses, and a free one of the same pool for each family without a request. */
  #findRequested(): readonly IpAddress[] | Refusal {
    const { addresses, families, preferDualStack } = this.#request;
    if (addresses.some(({ family }) => !families.includes(family))) {
      return refuseFamily(this.#request);
    }
    const violation = this.validate(addresses);
    const pool = this.#poolOf(addresses);
    if (violation !== undefined || pool === undefined) return violation ?? addresses;
    const open = families.filter((family) => addresses.every((each) => each.family !== family));
    const more = open.flatMap((family) => this.#findInPool(pool, [family]) ?? []);
    if (more.length < open.length && !preferDualStack) return this.#exhausted([pool], pool.name);
    const found = [...addresses, ...more];
    // The order of the request doesn't matter to a Service that has these addresses already.
    return sameAddresses(this.allocated, found) ? this.allocated : found;
  }

  /** Chooses the addresses of a Service that requests no specific IP, but possibly a pool. */
  #findAutomatic(): readonly IpAddress[] | Refusal {
    const { families, preferDualStack, pool: name } = this.#request;
    const { pools } = this.#state;
    const named = name === undefined ? undefined : pools.byName.get(name);
    const current = this.#currentPool();
    // An invalid pool serves only the Services that already have its addresses.
    const isUnusable = named === undefined || (named.hasError === true && named !== current);
    if (name !== undefined && isUnusable) return refuseUnknownPool(name, named);
    if (named !== undefined && !this.#admits(named)) return refusePool(named);
    const canStayInPool =
      current !== undefined && this.#admits(current) && (named ?? current) === current;
    const inSamePool = canStayInPool ? this.#findInPool(current, families) : undefined;
    // A Service that keeps an address stays in its pool, whatever the other address is.
    const keepsOne = inSamePool?.some((each) => includesAddress(this.allocated, each)) === true;
    if (inSamePool !== undefined && (keepsOne || this.#harmOf(inSamePool) === 0)) return inSamePool;
    const kept = canStayInPool && preferDualStack ? this.#kept(current, families) : [];
    // Only a Service that is losing one of two addresses moves to a pool that has both families.
    if (kept.length > 0 && kept.length === this.allocated.length) return kept;
    const groups = named === undefined ? pools.automatic((pool) => this.#admits(pool)) : [[named]];
    // With PreferDualStack, try both families, then the primary one, then the other.
    const acceptsOne = preferDualStack && kept.length === 0;
    const choices = acceptsOne ? [families, ...families.map((family) => [family])] : [families];
    const lastResorts = inSamePool === undefined ? [] : [inSamePool];
    for (const group of groups) {
      for (const found of this.#offersOf(group, choices)) {
        if (this.#harmOf(found) === 0) return found;
        lastResorts.push(found);
      }
    }
    const [lastResort] = lastResorts.sort((a, b) => this.#harmOf(a) - this.#harmOf(b));
    return lastResort ?? (kept.length > 0 ? kept : this.#exhausted(groups.flat(), name));
  }

  /** What each of the pools has for the first choice of IP families that any of them can serve. */
  *#offersOf(
    pools: readonly Pool[],
    choices: readonly (readonly IpFamily[])[],
  ): Generator<readonly IpAddress[]> {
    for (const choice of choices) {
      let isServed = false;
      for (const pool of pools) {
        const found = this.#findInPool(pool, choice);
        if (found === undefined) continue;
        isServed = true;
        yield found;
      }
      if (isServed) return;
    }
  }

  #harmOf(addresses: readonly IpAddress[]): number {
    return this.#state.harmOf(addresses, this.#request.service);
  }

  /** One address of each family. Prefers the addresses that the Service has from this pool. */
  #findInPool(pool: Pool, families: readonly IpFamily[]): readonly IpAddress[] | undefined {
    const kept = this.#kept(pool, families);
    let found = kept;
    for (const family of FAMILIES) {
      if (!families.includes(family) || kept.some((address) => address.family === family)) continue;
      const address = this.#lowest(pool, family);
      if (address === undefined) return undefined;
      found = found.concat(address);
    }
    return found;
  }

  /** The lowest address that can be shared, or else a free one, or else an avoided one. */
  #lowest(pool: Pool, family: IpFamily): IpAddress | undefined {
    const state = this.#state;
    const { service, sharing } = this.#request;
    // `isRequested` is also true if the Service requests only the address of its other family. This
    // address is chosen automatically, so the stricter rules for sharing apply to it.
    const unrequested = sharing && { ...sharing, isRequested: false };
    const canJoin = (address: IpAddress): boolean =>
      state.usage.conflict(address, service, unrequested, "join") === undefined;
    let shared: IpAddress | undefined;
    for (const address of this.#sharedIn(pool, family)) {
      if (state.avoided.has(address) || !canJoin(address)) continue;
      if (this.#harmOf([address]) === 0) return address;
      shared ??= address;
    }
    // The last free addresses are reserved for Services whose current address is no longer in any
    // pool, so a Service that never had an address can't take them.
    const reserved = state.servicesWithoutPool.has(service)
      ? 0
      : state.replacementsNeededFrom(pool);
    if (reserved > 0 && state.pools.count(pool.name, family).available <= reserved) return shared;
    const ranges = state.pools.rangesIn(pool.name, family);
    const isInPool = (address: IpAddress): boolean => ranges.some((range) => range.owns(address));
    const choices = [state.firstFree(ranges, service) ?? [], shared ?? []].flat();
    const [best] = choices.sort((a, b) => this.#harmOf([a]) - this.#harmOf([b]));
    return best ?? state.avoided.list().find((address) => isInPool(address) && canJoin(address));
  }

  /** The pool's addresses that are shared with the Service's key, the lowest first. */
  #sharedIn(pool: Pool, family: IpFamily): readonly IpAddress[] {
    const { usage, pools } = this.#state;
    return usage
      .sharedWith(this.#request.sharing)
      .filter((address) => address.family === family && pools.rangeOf(address)?.pool === pool)
      .sort(compareIpAddresses);
  }

  /**
   * The refusal for a request that none of these pools has an address for.
   *
   * @param name The only pool that the request allows, if there is one.
   */
  #exhausted(pools: readonly Pool[], name: string | undefined): Refusal {
    if (pools.length === 0) return refuseWithoutPools([...this.#state.pools.byName.values()]);
    const request = { ...this.#request, pool: name };
    const isSuitable = pools.some((pool) => hasFamilies(pool, request));
    const refusal = refuseExhausted(request, isSuitable);
    if (!isSuitable) return refusal;
    // If the pool has Services with the same sharing key, explain why this one can't join them.
    for (const pool of pools) {
      for (const family of request.families) {
        const [address] = this.#sharedIn(pool, family);
        if (address === undefined || this.#lowest(pool, family) !== undefined) continue;
        const conflict = this.#refusalAt(address);
        if (conflict !== undefined) {
          return { ...conflict, message: `No free address is left. ${conflict.message}` };
        }
      }
    }
    return refusal;
  }
}

/** Whether the Service has addresses, but requests different ones or another pool. */
export function requestsOther(
  { pools }: AllocatorState,
  request: AllocationRequest,
  current?: Allocation,
): boolean {
  if (current === undefined) return false;
  if (request.addresses.some((address) => !includesAddress(current.addresses, address))) {
    return true;
  }
  const { pool = current.pool } = request;
  if (pool === current.pool) return false;
  // The user may be moving the Service's address from its current pool to the requested pool. Then
  // the Service doesn't want another address.
  const { declared, ranges = [] } = pools.byName.get(pool) ?? {};
  const isInPool = (address: IpAddress): boolean =>
    (declared ?? ranges).some((range) => rangeContains(range, address));
  return !current.addresses.every(isInPool);
}
