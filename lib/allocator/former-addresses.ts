/**
 * Gives a Service back the addresses that it has lost through a change of a pool or a namespace.
 * Such a change is often a mistake, and clients still use the addresses when it's corrected.
 * A return never undoes a change of who may have the addresses. Changes nothing.
 */
import { hash } from "node:crypto";
import type { Pool } from "../config/config.ts";
import {
  compareIpAddresses,
  formatIpAddress,
  includesAddress,
  type IpAddress,
  sameAddresses,
} from "../net/ip-address.ts";
import {
  type Allocation,
  type AllocationRequest,
  filterFormer,
  type FormerAddresses,
  type KnownRequest,
  type LostAllocation,
  lostAllocationsOf,
  type Outcome,
  type RefusalReason,
  restrictionsOf,
} from "./allocation.ts";
import type { AllocatorState } from "./allocator-state.ts";
import { AddressSearch, requestsOther } from "./search.ts";

/**
 * How long a Service that has a replacement, or was deleted, still returns to its former address
 * (milliseconds).
 * With less, a mistake that takes a while to find moves the Service for good. With more, clients
 * may have followed it to the replacement, and the return would cut them off.
 */
const RETURN_WITHIN_MS = 3_600_000;

/**
 * How many lost replacements are remembered. The first may be a deliberate renumbering, and later
 * ones are mostly further mistakes. Each makes the Service's condition a sentence longer.
 */
const MAX_REPLACEMENTS = 3;

/** The refusals of a Service's own addresses that a change of a pool or a namespace can cause. */
const POOL_REASONS: readonly (RefusalReason | undefined)[] = [
  "AddressNotInPool",
  "AddressNotInRequestedPool",
  "AddressesInDifferentPools",
  "PoolNotAllowed",
];

/**
 * Amends the outcome of a request: the Service gets its former addresses instead if it may have
 * them, and otherwise they are recorded.
 *
 * @param wallMs The time, in milliseconds since 1970.
 */
export function withFormerAddresses(
  state: AllocatorState,
  request: KnownRequest,
  outcome: Outcome,
  wallMs: number,
): Outcome {
  const known = state.former.get(request.service);
  const isValid =
    known !== undefined &&
    known.request === digestOf(request) &&
    wallMs < (known.until ?? Infinity);
  const first = isValid ? undefined : lostThroughPools(state, request, outcome);
  const recorded = isValid ? known : first && { ...first, request: digestOf(request) };
  const former = filterFormer(recorded, ({ family }) => request.families.includes(family));
  if (former === undefined || outcome.partner !== undefined) return outcome;

  const amended = returnToOldest(former, { state, request, outcome });
  const next = amended.allocation?.addresses ?? [];
  const lacking = former.addresses.filter((address) => !includesAddress(next, address));
  if (lacking.length === 0) return amended;

  const replacements = withReplacement(former, lostThroughPools(state, request, amended));
  const isKeptOut = lacking.some((address) => {
    const pool = state.pools.poolOfAll([address]);
    return pool !== undefined && keepsOut(pool, former, { state, request, outcome: amended });
  });
  const hasReplacement = next.some((address) => !includesAddress(former.addresses, address));
  const hasMoved = !sameAddresses(state.allocations.get(request.service)?.addresses ?? [], next);
  const fromNow = returnDeadline(wallMs);
  const end = hasMoved ? fromNow : (former.until ?? fromNow);
  const until = hasReplacement ? end : undefined;
  return { ...amended, former: { ...former, replacements, isKeptOut, until } };
}

/** The end of a time for a return that starts at `wallMs`. Statuses store whole seconds. */
export function returnDeadline(wallMs: number): number {
  return Math.ceil((wallMs + RETURN_WITHIN_MS) / 1000) * 1000;
}

/** The replacements of the record, with one that is lost now. A known one keeps its position. */
function withReplacement(
  { addresses, replacements }: FormerAddresses,
  lost: LostAllocation | undefined,
): readonly LostAllocation[] | undefined {
  if (lost === undefined || lost.addresses.every((each) => includesAddress(addresses, each))) {
    return replacements;
  }
  const all = replacements ?? [];
  const index = all.findIndex((each) => sameAddresses(each.addresses, lost.addresses));
  return index < 0 ? [...all, lost].slice(0, MAX_REPLACEMENTS) : all.with(index, lost);
}

/** The `until` of a record as statuses store it: RFC 3339, whole seconds. */
export function formatDeadline(until: number): string {
  return new Date(until).toISOString().replace(".000", "");
}

/**
 * Eight hex digits that stand for the IPs, the pool, and the sharing key that a Service requests.
 * Undefined if it requests none of them. The digest is stored, so its formula must stay the same.
 */
export function digestOf({
  addresses,
  pool,
  sharing,
}: Pick<KnownRequest, "addresses" | "pool" | "sharing">): string | undefined {
  if (addresses?.length === 0 && pool === undefined && sharing === undefined) return undefined;
  const text = JSON.stringify([addresses?.map(formatIpAddress).sort(), pool, sharing?.key]);
  return hash("sha256", text).slice(0, 8);
}

/** The Service's addresses, if it loses any with this outcome because the pools don't allow it. */
function lostThroughPools(
  state: AllocatorState,
  request: KnownRequest,
  { allocation, refusal }: Outcome,
): LostAllocation | undefined {
  const current = state.allocations.get(request.service);
  const next = allocation?.addresses ?? [];
  if (current === undefined || current.addresses.every((each) => includesAddress(next, each))) {
    return undefined;
  }
  const wantsToMove = requestsOther(state, { addresses: [], ...request }, current);
  if (wantsToMove && refusal === undefined) return undefined;
  const pool = wantsToMove ? undefined : request.pool;
  const violation = new AddressSearch(state, { ...request, pool }).validate();
  if (!POOL_REASONS.includes(violation?.reason)) return undefined;
  // If the pool itself has refused the Service, then more than its ranges has changed.
  const own = state.pools.byName.get(current.pool);
  const isRevoked = own !== undefined && !request.admits(own) && request.tolerates?.(own) !== true;
  const despite = isRevoked ? undefined : current.despite;
  return { addresses: current.addresses, pool: current.pool, despite };
}

/** A request, and what it leads to if the Service doesn't return to a former address. */
interface Situation {
  readonly state: AllocatorState;
  readonly request: KnownRequest;
  readonly outcome: Outcome;
}

/**
 * The outcome that gives the Service the oldest lost address of each family that it may have. For
 * example, a Service lost 10.0.0.1 and fd00::1, and later 10.0.0.2 and fd00::2. If another Service
 * now has fd00::1, it gets 10.0.0.1 and fd00::2.
 */
function returnToOldest(former: FormerAddresses, situation: Situation): Outcome {
  let { outcome } = situation;
  // What the Service has of an older allocation, it doesn't give up for a younger one.
  let held: readonly IpAddress[] = [];
  for (const lost of lostAllocationsOf(former)) {
    const open = lost.addresses.filter(({ family }) =>
      held.every((each) => each.family !== family),
    );
    const addresses = [...held, ...open].sort(compareIpAddresses);
    const wanted = held.length === 0 ? lost : { ...lost, addresses };
    outcome = returnTo(wanted, { ...situation, outcome }) ?? outcome;
    const next = outcome.allocation?.addresses ?? [];
    held = addresses.filter((address) => includesAddress(next, address));
  }
  return outcome;
}

/** The outcome that gives the Service these lost addresses, or else one of two, if there is one. */
function returnTo(former: LostAllocation, situation: Situation): Outcome | undefined {
  const { state, request, outcome } = situation;
  const otherwise = outcome.allocation?.addresses ?? [];
  const isLacking = (address: IpAddress): boolean => !includesAddress(otherwise, address);
  for (const wanted of wholeThenSingles(former.addresses)) {
    const lacking = wanted.filter(isLacking);
    if (lacking.length === 0 || lacking.some((each) => state.avoided.isConfirmed(each))) continue;
    // The return to one of two addresses must cost neither the other one nor an IP family.
    const isGain = (found: Allocation | undefined): found is Allocation =>
      found !== undefined &&
      former.addresses.every((each) => isLacking(each) || includesAddress(found.addresses, each)) &&
      (wanted === former.addresses || found.addresses.length >= otherwise.length);

    const granted = findFormer(former, asRequested(request, wanted), situation);
    if (isGain(granted)) return { allocation: granted };
    // A Service whose request can't be met keeps what it has, so it also gets that back.
    const isUnmet = outcome.refusal !== undefined || request.addresses === undefined;
    if (!isUnmet || outcome.grace !== undefined) continue;
    const kept = findFormer(former, despiteRequest(request, wanted), situation);
    if (isGain(kept)) return { ...outcome, allocation: kept };
  }
  return undefined;
}

/** What a Service tries to get back: the list itself, and then each of two addresses alone. */
export function wholeThenSingles(addresses: readonly IpAddress[]): (readonly IpAddress[])[] {
  return [addresses, ...(addresses.length > 1 ? addresses.map((each) => [each]) : [])];
}

/** The Service's request, narrowed to these addresses. Undefined if it rules one of them out. */
export function asRequested(
  request: KnownRequest,
  wanted: readonly IpAddress[],
): AllocationRequest | undefined {
  const more = request.addresses?.filter((address) => !includesAddress(wanted, address));
  const isRival = ({ family }: IpAddress): boolean => wanted.some((each) => each.family === family);
  if (more === undefined || more.some(isRival)) return undefined;
  return { ...request, addresses: [...wanted, ...more] };
}

/** A request for only these addresses. Undefined if the Service needs another family too. */
function despiteRequest(
  request: KnownRequest,
  wanted: readonly IpAddress[],
): AllocationRequest | undefined {
  if (wanted.length < request.families.length && !request.preferDualStack) return undefined;
  const families = wanted.map(({ family }) => family);
  return { ...request, addresses: wanted, families, pool: undefined };
}

/** Finds the former addresses that `narrowed` names, if the Service may have them. */
function findFormer(
  former: LostAllocation,
  narrowed: AllocationRequest | undefined,
  situation: Situation,
): Allocation | undefined {
  const { state, request } = situation;
  const pool = narrowed && state.pools.poolOfAll(narrowed.addresses);
  if (narrowed === undefined || pool === undefined) return undefined;
  if (keepsOut(pool, former, situation)) return undefined;
  const admits = (each: Pool): boolean =>
    request.admits(each) || request.tolerates?.(each) === true;
  const options = { former: former.addresses };
  const found = new AddressSearch(state, { ...narrowed, admits }, options).find();
  return "reason" in found ? undefined : found;
}

/** Whether the pool has a restriction against the Service that is newer than its lost addresses. */
function keepsOut(pool: Pool, lost: LostAllocation, situation: Situation): boolean {
  const { state, request, outcome } = situation;
  const excused = lost.pool === pool.name ? [...(lost.despite ?? [])] : [];
  if (outcome.allocation?.pool === pool.name) {
    const { addresses: current = [] } = state.allocations.get(request.service) ?? {};
    // If the pool gives the Service another address anyway, that may as well be its own.
    if (outcome.allocation.addresses.some((each) => !includesAddress(current, each))) return false;
    excused.push("autoAssign");
  }
  return restrictionsOf(pool, request)?.some((each) => !excused.includes(each)) === true;
}
