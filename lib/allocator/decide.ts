/** Decides which addresses a Service should have. Changes nothing. */
import { includesAddress, type IpAddress } from "../net/ip-address.ts";
import {
  type AllocationRequest,
  type Decision,
  type Allocation,
  type KnownRequest,
  type Outcome,
  restrictionsOf,
} from "./allocation.ts";
import type { AllocatorState } from "./allocator-state.ts";
import { withFormerAddresses } from "./former-addresses.ts";
import { preferRemembered } from "./recreated.ts";
import { AddressSearch, requestsOther } from "./search.ts";

/** The inputs of a decision about a Service's addresses, other than the Service's request. */
export interface DecisionContext {
  /** The addresses in the Service's status. */
  readonly inStatus?: readonly IpAddress[];
  /**
   * Whether the Service may still keep an address that has become invalid, for example because its
   * pool was deleted. This grace period gives the user time to finish a change of several objects.
   */
  readonly isInGracePeriod?: boolean;
  /**
   * Whether the Service's addresses are so new that no client depends on them. If a node or another
   * machine turns out to use one of them, the Service then gets a different one.
   */
  readonly isReplaceable?: boolean;
  /** The one of two addresses that is that new, although clients may depend on the other. */
  readonly unchecked?: IpAddress | undefined;
  /** Looks up the current request of another Service, to find two Services that want to swap. */
  readonly requestOf?: (service: string) => AllocationRequest | undefined;
  /** The time in milliseconds since 1970, which decides whether a replacement is final. */
  readonly wallMs?: number;
}

/**
 * Computes the allocation that a Service should have now, and why its request is refused if it is.
 * A Service whose requested IPs are malformed keeps its valid addresses, and gets no new ones.
 */
export function decide(
  state: AllocatorState,
  request: KnownRequest,
  context: DecisionContext,
): Decision {
  const { service, addresses } = request;
  const hasCrossNamespaceConflict = new AddressSearch(state, request).hasCrossNamespaceConflict(
    context.inStatus ?? [],
  );
  const isInGracePeriod = context.isInGracePeriod === true && !hasCrossNamespaceConflict;
  const outcome =
    addresses === undefined
      ? keep(state, request, isInGracePeriod)
      : serve(state, { ...request, addresses }, { ...context, isInGracePeriod });
  const amended = withFormerAddresses(state, request, outcome, context.wallMs ?? 0);
  return { service, hasCrossNamespaceConflict, ...withRestrictions(state, request, amended) };
}

/** Notes in a valid allocation by which restrictions its pool would keep the Service out. */
function withRestrictions(state: AllocatorState, request: KnownRequest, outcome: Outcome): Outcome {
  const { allocation, grace } = outcome;
  const pool = allocation && state.pools.byName.get(allocation.pool);
  if (allocation === undefined || pool === undefined || grace !== undefined) return outcome;
  // What an invalid pool restricts is unknown.
  const despite =
    pool.hasError === true
      ? state.allocations.get(request.service)?.despite
      : restrictionsOf(pool, request);
  return despite === undefined ? outcome : { ...outcome, allocation: { ...allocation, despite } };
}

/** Grants the request if possible. Otherwise, the Service keeps the addresses that it may. */
function serve(
  state: AllocatorState,
  request: AllocationRequest,
  { isInGracePeriod = false, isReplaceable, unchecked, requestOf }: DecisionContext,
): Outcome {
  const current = state.allocations.get(request.service);
  const replacement =
    replaceUnchecked(state, request, unchecked) ??
    (isReplaceable === true ? replace(state, request, current) : undefined);
  if (replacement !== undefined) return { allocation: replacement };

  const search = new AddressSearch(state, request);
  const violation = requestsOther(state, request, current) ? undefined : search.validate();
  if (violation !== undefined && isInGracePeriod) {
    return { ...keep(state, request, true), refusal: violation };
  }
  const found = search.find();
  if (!("reason" in found)) {
    return { allocation: current === undefined ? preferRemembered(state, request, found) : found };
  }

  const refusal = violation ?? found;
  if (current === undefined) return { allocation: oneOfTwo(state, request), refusal };
  const swapped = swap(state, request, requestOf);
  return swapped ?? { ...keep(state, { ...request, pool: undefined }, isInGracePeriod), refusal };
}

/** The Service keeps its valid addresses, and during the grace period also its invalid ones. */
function keep(state: AllocatorState, request: KnownRequest, isInGracePeriod: boolean): Outcome {
  const search = new AddressSearch(state, request);
  const keepable = search.keepable();
  const isLosing = keepable.length < search.allocated.length;
  if (!isInGracePeriod || (!isLosing && search.validate() === undefined)) {
    return { allocation: keepable.length === 0 ? undefined : search.allocationOf(keepable) };
  }
  const current = state.allocations.get(request.service);
  const allocation = current && {
    ...current,
    addresses: search.allocated,
    sharing: request.sharing,
  };
  return { allocation, grace: isLosing ? "losing" : "invalid" };
}

/**
 * A new allocation for a Service whose address a node or another machine uses. Undefined if the
 * Service has no such address, or if the pools have no better ones.
 */
function replace(
  state: AllocatorState,
  request: AllocationRequest,
  current?: Allocation,
): Allocation | undefined {
  const isAvoided = (address: IpAddress): boolean => state.avoided.has(address);
  if (current === undefined) return undefined;
  const isNew = areNew(state, request, current.addresses);
  const hasConflict = current.addresses.some((address) =>
    isNew ? isAvoided(address) : state.avoided.isConfirmed(address),
  );
  const hasNodeAddress =
    isNew && current.addresses.some((address) => state.nodeWith(address) !== undefined);
  if (!hasConflict && !hasNodeAddress) return undefined;
  const preferDualStack =
    request.preferDualStack && current.addresses.length < request.families.length;
  const found = new AddressSearch(state, { ...request, preferDualStack }, { isNew: true }).find();
  if ("reason" in found || found.addresses.some(isAvoided)) return undefined;
  const isUsed = found.addresses.some(
    (address) => state.otherUserOf(address, request.service) !== undefined,
  );
  return hasConflict || !isUsed ? found : undefined;
}

/**
 * The Service's allocation with another address in place of `unchecked`, if a node or another
 * machine uses that one. Undefined if the Service has requested it, or the pool has no better one.
 */
function replaceUnchecked(
  state: AllocatorState,
  request: AllocationRequest,
  unchecked: IpAddress | undefined,
): Allocation | undefined {
  const { addresses: current = [] } = state.allocations.get(request.service) ?? {};
  if (unchecked === undefined || !includesAddress(current, unchecked)) return undefined;
  const isNew = areNew(state, request, [unchecked]);
  const isUsed = isNew ? state.isOfOtherHost(unchecked) : state.avoided.isConfirmed(unchecked);
  if (!isUsed) return undefined;
  const kept = current.filter(({ family }) => family !== unchecked.family);
  if (!request.addresses.every((address) => includesAddress(kept, address))) return undefined;
  const found = new AddressSearch(state, { ...request, addresses: kept }, { isNew: true }).find();
  if ("reason" in found) return undefined;
  const other = found.addresses.find(({ family }) => family === unchecked.family);
  if (other === undefined || state.isOfOtherHost(other)) return undefined;
  return {
    ...found,
    addresses: current.map((each) => (includesAddress(kept, each) ? each : other)),
  };
}

/** Whether these addresses are new to the Service. It takes proof to replace any other. */
function areNew(
  { newlyAssigned }: AllocatorState,
  { service }: AllocationRequest,
  addresses: readonly IpAddress[],
): boolean {
  return addresses.every((address) => includesAddress(newlyAssigned.get(service) ?? [], address));
}

/** For a PreferDualStack Service that can't get both requested addresses: one that it can get. */
function oneOfTwo(state: AllocatorState, request: AllocationRequest): Allocation | undefined {
  if (!request.preferDualStack) return undefined;
  for (const address of request.addresses) {
    if (!request.families.includes(address.family)) continue;
    const single = { ...request, addresses: [address], families: [address.family] };
    const found = new AddressSearch(state, single).find();
    if (!("reason" in found)) return found;
  }
  return undefined;
}

/** Exchanges the addresses of two Services if each requests exactly what the other one has. */
function swap(
  state: AllocatorState,
  request: AllocationRequest,
  requestOf: DecisionContext["requestOf"],
): Outcome | undefined {
  const [address] = request.addresses;
  const [service] = address === undefined ? [] : state.usage.on(address).names(1);
  if (service === undefined || service === request.service) return undefined;
  const allocation = allocationTakenFrom(state, request, service);
  const other = allocation && requestOf?.(service);
  const ofOther = other && allocationTakenFrom(state, other, request.service);
  return ofOther && { allocation, partner: { service, allocation: ofOther } };
}

/**
 * The allocation that gives the addresses of the Service `owner` to the requesting Service.
 * Undefined if `owner` shares them with any Service, or if they aren't exactly what is requested.
 */
function allocationTakenFrom(
  state: AllocatorState,
  request: AllocationRequest,
  owner: string,
): Allocation | undefined {
  const { addresses = [] } = state.allocations.get(owner) ?? {};
  const pool = state.pools.poolOfAll(addresses);
  if (pool === undefined || !request.admits(pool)) return undefined;
  const isExact =
    (request.pool ?? pool.name) === pool.name &&
    [request.families, request.addresses].every(({ length }) => length === addresses.length) &&
    addresses.every(
      (address) =>
        includesAddress(request.addresses, address) &&
        request.families.includes(address.family) &&
        state.usage.on(address).size === 1,
    );
  return isExact ? { addresses, pool: pool.name, sharing: request.sharing } : undefined;
}
