/**
 * Gives a Service that is created again the addresses that it had before. That's only a preference:
 * it gives the Service no right that a new one lacks. Changes nothing.
 */
import { includesAddress, type IpAddress } from "../net/ip-address.ts";
import type { Allocation, AllocationRequest } from "./allocation.ts";
import type { AllocatorState } from "./allocator-state.ts";
import { asRequested, digestOf, wholeThenSingles } from "./former-addresses.ts";
import { AddressSearch } from "./search.ts";

/**
 * The allocation with both or one of the addresses that the Service has left, if it's to have them.
 *
 * @param usual What the Service would get if it were new. That is the result otherwise.
 */
export function preferRemembered(
  state: AllocatorState,
  request: AllocationRequest,
  usual: Allocation,
): Allocation {
  const { service, families } = request;
  const record = state.remembered.of(service);
  if (record === undefined || record.request !== digestOf(request)) return usual;
  const own = record.addresses.filter(
    (address) =>
      families.includes(address.family) &&
      !state.requested.has(address) &&
      !state.avoided.isConfirmed(address) &&
      state.harmOf([address], service) === 0,
  );
  if (own.length === 0) return usual;
  for (const wanted of wholeThenSingles(own)) {
    const narrowed = asRequested(request, wanted);
    const found = narrowed && new AddressSearch(state, narrowed).find();
    if (found === undefined || "reason" in found) continue;
    if (!isBetter(state, request, { found, usual })) continue;
    // The search lists `wanted` first. One address alone mustn't change the order of the families.
    const isInOrder = wanted.length > 1 || wanted[0]?.family === usual.addresses[0]?.family;
    return isInOrder ? found : { ...found, addresses: found.addresses.toReversed() };
  }
  return usual;
}

/**
 * Whether the Service takes what it has `found` with its own addresses. These decide neither its
 * pool nor whether it shares, unless it would otherwise take what another Service has left.
 *
 * For example, it had 10.0.0.5, and as a new Service, it would share 10.0.0.1 with another one. It
 * then shares. But if 10.0.0.1 is free because a deleted Service has left it, it takes 10.0.0.5.
 */
function isBetter(
  state: AllocatorState,
  request: AllocationRequest,
  { found, usual }: { readonly found: Allocation; readonly usual: Allocation },
): boolean {
  const { service } = request;
  const isGivenUp = (address: IpAddress): boolean => !includesAddress(found.addresses, address);
  const givenUp = usual.addresses.filter(isGivenUp);
  if (found.addresses.length < usual.addresses.length) return false;
  if (givenUp.some((address) => state.remembered.isLeftByOther(address, service))) {
    return found.pool === usual.pool || couldGetPool(state, request, found.pool);
  }
  const isShared = (address: IpAddress): boolean => state.usage.isInUse(address);
  const stillShares = ({ family }: IpAddress): boolean =>
    found.addresses.some((each) => each.family === family && isShared(each));
  return found.pool === usual.pool && givenUp.filter(isShared).every(stillShares);
}

/** Whether the Service would get addresses of this pool if the others were full. */
function couldGetPool(state: AllocatorState, request: AllocationRequest, pool: string): boolean {
  if (state.pools.byName.get(pool)?.autoAssign !== true) return false;
  return !("reason" in new AddressSearch(state, { ...request, pool }).find());
}
