/** Shorthands for the tests of the allocator. */
import type { AllocationRequest, Allocation, AddressConstraints, Refusal } from "./allocation.ts";
import type { Allocator } from "./allocator.ts";
import type { SharingConfig } from "./sharing.ts";

/** Asks the allocator for addresses, and commits its decision unless the request is refused. */
export function allocate(allocator: Allocator, request: AllocationRequest): Allocation | Refusal {
  const decision = allocator.decide(request);
  if (decision.refusal === undefined) allocator.commit(decision);
  const result = decision.refusal ?? decision.allocation;
  if (result === undefined) throw new Error("a request is either granted or refused");
  return result;
}

/**
 * Lets a Service keep those of its addresses that are still valid, and gives it no new ones. The
 * controller does this for a Service whose requested IPs are malformed.
 */
export function keep(
  allocator: Allocator,
  request: AddressConstraints & Partial<AllocationRequest>,
  isInGracePeriod = false,
): void {
  const { addresses: _, ...rest } = request;
  allocator.commit(allocator.decide(rest, { isInGracePeriod }));
}

/** Builds the sharing config of a Service. */
export function sharingConfig(
  key: string,
  backend: string,
  ports: readonly string[],
  isRequested = false,
): SharingConfig {
  return { key, backend, ports: new Set(ports), isRequested };
}
