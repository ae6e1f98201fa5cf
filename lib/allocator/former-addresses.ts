/**
 * Gives a Service back the addresses that it has lost through a change of a pool or a namespace.
 * Such a change is often a mistake, and clients still use the addresses when it's corrected.
 * Changes nothing.
 */
import { hash } from "node:crypto";
import {
  formatIpAddress,
  includesAddress,
  type IpAddress,
  sameAddresses,
} from "../net/ip-address.ts";
import type {
  Allocation,
  AllocationRequest,
  FormerAddresses,
  KnownRequest,
  Outcome,
  RefusalReason,
} from "./allocation.ts";
import type { AllocatorState } from "./allocator-state.ts";
import { AddressSearch, requestsOther } from "./search.ts";

/**
 * How long a Service that has a replacement still returns to its former address (milliseconds).
 * With less, a mistake that takes a while to find moves the Service for good. With more, clients
 * may have followed it to the replacement, and the return would cut them off.
 */
const RETURN_WITHIN_MS = 3_600_000;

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
  const recorded = isValid ? known : lostThroughPools(state, request, outcome);
  if (recorded === undefined || outcome.partner !== undefined) return outcome;

  const isWanted = ({ family }: IpAddress): boolean => request.families.includes(family);
  const former = { ...recorded, addresses: recorded.addresses.filter(isWanted) };
  const amended = returnTo(former, { state, request, outcome }) ?? outcome;
  const next = amended.allocation?.addresses ?? [];
  if (former.addresses.every((address) => includesAddress(next, address))) return amended;

  const hasReplacement = next.some((address) => !includesAddress(former.addresses, address));
  const hasMoved = !sameAddresses(state.allocations.get(request.service)?.addresses ?? [], next);
  // The Service's condition stores whole seconds.
  const fromNow = Math.ceil((wallMs + RETURN_WITHIN_MS) / 1000) * 1000;
  const until = hasMoved ? fromNow : (former.until ?? fromNow);
  return { ...amended, former: { ...former, until: hasReplacement ? until : undefined } };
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
): FormerAddresses | undefined {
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
  return { addresses: current.addresses, pool: current.pool, request: digestOf(request) };
}

/** A request, and what it leads to if the Service doesn't return to a former address. */
interface Situation {
  readonly state: AllocatorState;
  readonly request: KnownRequest;
  readonly outcome: Outcome;
}

/** The outcome that gives the Service its former addresses, or else one of two, if there is one. */
function returnTo(former: FormerAddresses, situation: Situation): Outcome | undefined {
  const { state, request, outcome } = situation;
  const otherwise = outcome.allocation?.addresses ?? [];
  const isLacking = (address: IpAddress): boolean => !includesAddress(otherwise, address);
  const singles = former.addresses.length > 1 ? former.addresses.map((each) => [each]) : [];
  for (const wanted of [former.addresses, ...singles]) {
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

/** The Service's request, narrowed to these addresses. Undefined if it rules one of them out. */
function asRequested(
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
  former: FormerAddresses,
  narrowed: AllocationRequest | undefined,
  { state, request, outcome }: Situation,
): Allocation | undefined {
  const pool = narrowed && state.pools.poolOfAll(narrowed.addresses);
  if (narrowed === undefined || pool === undefined) return undefined;
  // A pool without autoAssign is open only to the Services that ask for it, or that it has served.
  const isOpen =
    pool.autoAssign ||
    [former.pool, request.pool, outcome.allocation?.pool].includes(pool.name) ||
    request.addresses?.some((address) => includesAddress(narrowed.addresses, address)) === true;
  if (!isOpen) return undefined;
  const found = new AddressSearch(state, narrowed, { former: former.addresses }).find();
  return "reason" in found ? undefined : found;
}
