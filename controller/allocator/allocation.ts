/** Requests to the allocator, and their results. */
import type { Pool } from "../../lib/config/config.ts";
import { type IpAddress, type IpFamily, sameAddresses } from "../../lib/net/ip-address.ts";
import { sameSharing, type SharingConfig } from "./sharing.ts";

/** The constraints on the addresses of a Service. */
export interface AddressConstraints {
  /** `namespace/name` of the Service. */
  readonly service: string;
  /** One family, or both, the primary one first. */
  readonly families: readonly IpFamily[];
  /** For two families: whether one address is acceptable (PreferDualStack). */
  readonly preferDualStack: boolean;
  /** Absent if the Service has no sharing key. */
  readonly sharing?: SharingConfig;
  /** Whether the pool's serviceAllocation includes this Service. */
  readonly admits: (pool: Pool) => boolean;
}

export interface AllocationRequest extends AddressConstraints {
  /** The requested addresses: none, or one for each family. */
  readonly addresses: readonly IpAddress[];
  /** The requested pool. */
  readonly pool?: string | undefined;
}

/** A request that can't be read has no `addresses`. Its Service only keeps what it has. */
export type KnownRequest = AddressConstraints & Partial<AllocationRequest>;

/** Why a request was refused. Each is a reason of the condition `metallb.io/AddressAssigned`. */
export type RefusalReason =
  | "NoPools"
  | "NoFreeAddress"
  | "UnknownPool"
  | "PoolNotAllowed"
  | "PoolHasNoSuchFamily"
  | "AddressNotInPool"
  | "AddressNotInRequestedPool"
  | "AddressesInDifferentPools"
  | "AddressInUse"
  | "SharingConflict"
  | "FamilyMismatch";

export interface Refusal {
  readonly reason: RefusalReason;
  /** For the user. */
  readonly message: string;
}

/** What a Service holds. */
export interface Allocation {
  /** One or two addresses, in the order of the Service's status. */
  readonly addresses: readonly IpAddress[];
  readonly pool: string;
  /** The terms on which the Service shares its addresses. Undefined: it doesn't share them. */
  readonly sharing: SharingConfig | undefined;
}

/** What a Service holds from now on. */
export interface AllocationChange {
  readonly service: string;
  readonly allocation?: Allocation | undefined;
  /** The other Service of a swap. */
  readonly partner?: AllocationChange;
}

export interface Decision extends AllocationChange {
  /** Why the Service doesn't get what it requests. */
  readonly refusal?: Refusal;
  /** Only the grace period lets the Service keep its addresses. "losing": one goes at its end. */
  readonly grace?: "losing" | "invalid";
  /**
   * The status has an address that may not be shared with another namespace. Such a Service can
   * receive the other namespace's traffic, so nothing that its owner does may delay the removal.
   */
  readonly hasCrossNamespaceConflict?: boolean;
}

/** The addresses that a Service or a Node has to do with, besides those that it holds. */
export interface ObservedAddresses {
  /** Automatic assignment takes them late, so that others don't get them by chance. */
  readonly requested?: readonly IpAddress[];
  /** In use although Herald didn't assign them. Automatic assignment takes them last. */
  readonly elsewhere?: readonly IpAddress[];
  /** They count as given up, so no other Service gets them before `free`, even from a new pool. */
  readonly inStatus?: readonly IpAddress[];
}

/** Whether both have the same addresses and ports, whatever the pool is called. */
export function isSameUse(a: Allocation | undefined, b: Allocation | undefined): boolean {
  return (
    sameAddresses(a?.addresses ?? [], b?.addresses ?? []) && sameSharing(a?.sharing, b?.sharing)
  );
}

/** What is known about the addresses in a Service's status. */
export interface AdoptOptions {
  readonly sharing?: SharingConfig | undefined;
  /** The pool that Herald assigned the addresses from, if it did. */
  readonly pool?: string | undefined;
  /** The Service may be in its grace period, so it keeps an address despite a sharing conflict. */
  readonly mayConflict?: boolean;
}

/** Whether the pool's spec has the IP families that the request needs. */
export function hasFamilies(
  pool: Pool,
  { families, preferDualStack }: AddressConstraints,
): boolean {
  const ranges = pool.declared ?? pool.ranges;
  const has = (family: IpFamily): boolean => ranges.some((range) => range.family === family);
  return preferDualStack ? families.some(has) : families.every(has);
}
