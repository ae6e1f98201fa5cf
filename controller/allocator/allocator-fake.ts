/** Shorthands for the tests of the allocator. */
import type { AllocationRequest, Allocation, AddressConstraints, Refusal } from "./allocation.ts";
import type { Allocator } from "./allocator.ts";

/** Decides, and commits the result unless the request is refused. */
export function allocate(allocator: Allocator, request: AllocationRequest): Allocation | Refusal {
  const decision = allocator.decide(request);
  if (decision.refusal === undefined) allocator.commit(decision);
  const result = decision.refusal ?? decision.allocation;
  if (result === undefined) throw new Error("a request is either granted or refused");
  return result;
}

/** The Service only keeps what it may, as if its request couldn't be read. */
export function keep(
  allocator: Allocator,
  request: AddressConstraints & Partial<AllocationRequest>,
  isInGracePeriod = false,
): void {
  const { addresses: _, ...rest } = request;
  allocator.commit(allocator.decide(rest, { isInGracePeriod }));
}
