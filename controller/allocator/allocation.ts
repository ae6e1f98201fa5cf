/** Requests to the allocator, and their results. */
import type { Pool } from "../../lib/config/config.ts";
import type { IpAddress, IpFamily } from "../../lib/net/ip-address.ts";
import type { SharingTerms } from "./sharing.ts";

/** The constraints on the addresses of a Service. */
export interface KeepRequest {
  /** `namespace/name` of the Service. */
  readonly service: string;
  /** One family, or both, the primary one first. */
  readonly families: readonly IpFamily[];
  /** For two families: whether one address is acceptable (PreferDualStack). */
  readonly oneIsEnough: boolean;
  /** Absent if the Service has no sharing key. */
  readonly sharing?: SharingTerms;
  /** Whether the pool's serviceAllocation includes this Service. */
  readonly admits: (pool: Pool) => boolean;
}

export interface AllocationRequest extends KeepRequest {
  /** The requested addresses: none, or one for each family. */
  readonly addresses: readonly IpAddress[];
  /** The requested pool. */
  readonly pool?: string | undefined;
}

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
  readonly kind: "refused";
  readonly reason: RefusalReason;
  /** For the user. */
  readonly message: string;
}

export interface Assignment {
  readonly kind: "assigned";
  /** One or two addresses of one pool. */
  readonly addresses: readonly IpAddress[];
  readonly pool: string;
}

export type AllocationResult = Assignment | Refusal;

/** What a Service holds. */
export interface Holding {
  /** One or two addresses, in the order of the Service's status. */
  readonly addresses: readonly IpAddress[];
  readonly pool: string;
  /** The terms on which the Service shares its addresses. Undefined: it doesn't share them. */
  readonly sharing: SharingTerms | undefined;
}

/** What is known about the addresses in a Service's status. */
export interface AdoptOptions {
  readonly sharing?: SharingTerms | undefined;
  /** The pool that Herald assigned the addresses from, if it did. */
  readonly pool?: string | undefined;
  /** The Service may be in its grace period, so it keeps an address despite a sharing conflict. */
  readonly mayConflict?: boolean;
}

/** Whether the pool's spec has the IP families that the request needs. */
export function hasFamilies(pool: Pool, { families, oneIsEnough }: KeepRequest): boolean {
  const ranges = pool.declared ?? pool.ranges;
  const has = (family: IpFamily): boolean => ranges.some((range) => range.family === family);
  return oneIsEnough ? families.some(has) : families.every(has);
}
