/** Requests to the allocator, and their results. */
import type { Pool } from "../config/config.ts";
import {
  includesAddress,
  type IpAddress,
  type IpFamily,
  rangeContains,
  sameAddresses,
} from "../net/ip-address.ts";
import { isSameExcept } from "../same-fields.ts";
import type { SharingConfig } from "./sharing.ts";

/**
 * The constraints that any address of a Service must meet, whether the Service has the address
 * already or gets it now.
 */
export interface AddressConstraints {
  /** `namespace/name` of the Service. */
  readonly service: string;
  /** The Service's IP families: one, or both with the primary one first. */
  readonly families: readonly IpFamily[];
  /** Whether the ipFamilyPolicy is PreferDualStack, so that an address of one family is enough. */
  readonly preferDualStack: boolean;
  /** How the Service shares its addresses with others. Absent if it has no sharing key. */
  readonly sharing?: SharingConfig;
  /** Whether the pool's serviceAllocation includes this Service. */
  readonly admits: (pool: Pool) => boolean;
  /** Whether a pool that doesn't admit the Service still serves it if it has an address there. */
  readonly tolerates?: (pool: Pool) => boolean;
}

/** What a Service asks of the allocator: its constraints, and any addresses or pool it names. */
export interface AllocationRequest extends AddressConstraints {
  /** The specific addresses that the Service requests: at most one for each family. */
  readonly addresses: readonly IpAddress[];
  /** The name of the pool that the Service requests, if it requests one. */
  readonly pool?: string | undefined;
}

/**
 * As much of a Service's request as Herald could parse. If the requested IPs are malformed,
 * `addresses` is absent: the Service then keeps its current addresses, but gets no new ones.
 */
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

/** The allocator's answer to a request that it can't grant. */
export interface Refusal {
  readonly reason: RefusalReason;
  /** Sentences for the user that say what is in the way, and what to do about it. */
  readonly message: string;
}

/** The IP addresses that are allocated to a Service, and the pool that they come from. */
export interface Allocation {
  /** One or two addresses, in the order of the Service's status. */
  readonly addresses: readonly IpAddress[];
  readonly pool: string;
  /** How the Service shares its addresses with others. Undefined if it has no sharing key. */
  readonly sharing: SharingConfig | undefined;
  /** The pool's restrictions against the Service when the allocation was last valid, if any. */
  readonly despite?: readonly Restriction[] | undefined;
}

/**
 * A field by which a pool keeps a Service out, although it takes no address from it:
 * `autoAssign: false`, or namespace selectors that match no namespace.
 */
export type Restriction = "autoAssign" | "namespaceSelectors";

/** An allocation of which a change of a pool or a namespace has taken at least one address. */
export interface LostAllocation {
  /** One or two addresses. The Service may still have one of two. */
  readonly addresses: readonly IpAddress[];
  /** The pool that they came from. */
  readonly pool: string;
  /** The restrictions of that pool which don't prevent the return, because they applied before. */
  readonly despite?: readonly Restriction[] | undefined;
}

/** The first allocation that a Service has lost. It gets that back once it may have it again. */
export interface FormerAddresses extends LostAllocation {
  /** The replacements that it has lost since, the oldest first. Absent if there are none. */
  readonly replacements?: readonly LostAllocation[] | undefined;
  /** Set if a pool has one of the addresses, but a restriction keeps the Service from it. */
  readonly isKeptOut?: boolean | undefined;
  /** The digest of what the Service requested then. It gets nothing back once that has changed. */
  readonly request: string | undefined;
  /**
   * When the Service's replacement becomes final, in milliseconds since 1970. Undefined while it
   * has no replacement.
   */
  readonly until?: number | undefined;
}

/** The new allocation of a Service. If `allocation` is undefined, the Service gets no address. */
export interface AllocationChange {
  readonly service: string;
  readonly allocation?: Allocation | undefined;
  /** The addresses that the Service is to get back. If undefined, there are none from now on. */
  readonly former?: FormerAddresses | undefined;
  /** If two Services swap their addresses, the change of the other one. Both apply together. */
  readonly partner?: AllocationChange;
}

/** The allocator's result for one Service. It takes effect when it's committed. */
export interface Decision extends AllocationChange {
  /** Why the Service doesn't get what it requests. */
  readonly refusal?: Refusal;
  /**
   * Set if the allocation no longer matches the pools or the request, and stays only because the
   * grace period is running. That period gives the user time to finish a change of several objects.
   *
   * - "losing": the Service loses an address when the period ends, as when no pool has it anymore.
   * - "invalid": the Service can keep its addresses, but they aren't what it requests, as when they
   *   aren't in the requested pool.
   */
  readonly grace?: "losing" | "invalid";
  /**
   * Whether the Service's status has an address that is allocated to a Service of another
   * namespace, and that the two may not share. The Service could receive the other namespace's
   * traffic, so it loses the address at once, and nothing that its owner does may delay that.
   */
  readonly hasCrossNamespaceConflict?: boolean;
}

/** What a request leads to: the part of a decision that depends on the pools. */
export type Outcome = Omit<Decision, "service" | "hasCrossNamespaceConflict">;

/** The addresses that appear in a Service or Node, whether or not they are allocated to it. */
export interface ObservedAddresses {
  /**
   * The addresses that the Service requests. Automatic assignment gives them to other Services only
   * if the pool has no other free address, so that no Service gets one by chance.
   */
  readonly requested?: readonly IpAddress[];
  /**
   * Addresses in use that Herald didn't assign: a Node's own, `spec.externalIPs`, and those from
   * another load balancer. Automatic assignment takes them only after all other free addresses.
   */
  readonly elsewhere?: readonly IpAddress[];
  /**
   * The addresses in the Service's status. Any that aren't allocated to the Service count as being
   * released: no other Service gets them until they have left the status, even from a new pool.
   */
  readonly inStatus?: readonly IpAddress[];
}

/** Whether two allocations are equal, apart from what they say about their pool. */
export function isSameUse(a: Allocation | undefined, b: Allocation | undefined): boolean {
  // The order of the addresses doesn't matter.
  const hasSameAddresses = sameAddresses(a?.addresses ?? [], b?.addresses ?? []);
  return hasSameAddresses && isSameExcept(a, b, "addresses", "pool", "despite");
}

/** What is known about the addresses in a Service's status. */
export interface AdoptOptions {
  readonly sharing?: SharingConfig | undefined;
  /** The pool that Herald assigned the addresses from, if it did. */
  readonly pool?: string | undefined;
  /** The Service may be in its grace period, so it keeps an address despite a sharing conflict. */
  readonly mayConflict?: boolean;
  readonly despite?: readonly Restriction[] | undefined;
}

/** Whether the pool's spec has the IP families that the request needs, free or not. */
export function hasFamilies(
  pool: Pool,
  { families, preferDualStack }: AddressConstraints,
): boolean {
  const ranges = pool.declared ?? pool.ranges;
  const has = (family: IpFamily): boolean => ranges.some((range) => range.family === family);
  return preferDualStack ? families.some(has) : families.every(has);
}

/** The restrictions by which the pool keeps the Service out. Undefined if it has none. */
export function restrictionsOf(pool: Pool, request: KnownRequest): Restriction[] | undefined {
  const isRequested =
    request.pool === pool.name ||
    request.addresses?.some((each) => pool.ranges.some((range) => rangeContains(range, each)));
  const restrictions: Restriction[] = [];
  if (!pool.autoAssign && isRequested !== true) restrictions.push("autoAssign");
  if (request.tolerates?.(pool) === true && !request.admits(pool)) {
    restrictions.push("namespaceSelectors");
  }
  return restrictions.length === 0 ? undefined : restrictions;
}

/** All allocations that a Service has lost, the oldest first. */
export function lostAllocationsOf(former: FormerAddresses | undefined): LostAllocation[] {
  if (former === undefined) return [];
  const { addresses, pool, despite, replacements = [] } = former;
  return [{ addresses, pool, despite }, ...replacements];
}

/** The addresses of all allocations that a Service has lost, the oldest first, each once. */
export function allAddressesOf(former: FormerAddresses | undefined): IpAddress[] {
  return lostAllocationsOf(former)
    .flatMap(({ addresses }) => addresses)
    .filter((address, index, all) => !includesAddress(all.slice(0, index), address));
}

/** The record with only the addresses that pass the test. Undefined if none does. */
export function filterFormer(
  former: FormerAddresses | undefined,
  test: (address: IpAddress) => boolean,
): FormerAddresses | undefined {
  const [first, ...others] = lostAllocationsOf(former)
    .map((each) => ({ ...each, addresses: each.addresses.filter(test) }))
    .filter(({ addresses }) => addresses.length > 0);
  if (former === undefined || first === undefined) return undefined;
  return { ...former, ...first, replacements: others.length === 0 ? undefined : others };
}
