/**
 * The status of an IPAddressPool: four counters, the condition `Valid`, and the IPs that deleted
 * Services had. Pure.
 */

import type { Allocator } from "../../lib/allocator/allocator.ts";
import type { LeftAllocation } from "../../lib/allocator/remembered-addresses.ts";
import { clipMessage, type NewCondition, withCondition } from "../../lib/assignment/conditions.ts";
import { rememberedEntry, rememberedIn } from "../../lib/assignment/remembered-status.ts";
import { VALID } from "../../lib/config/check-each.ts";
import type { FieldError, Pool } from "../../lib/config/config.ts";
import type { Condition, CustomResource } from "../../lib/kube/objects.ts";
import { includesAddress, type IpAddress } from "../../lib/net/ip-address.ts";
import { fieldsOf } from "../../lib/status/parse-statuses.ts";

/** What the status of a pool is computed from. */
export interface PoolView {
  readonly allocator: Allocator;
  /** All errors of the newest configuration. */
  readonly errors: readonly FieldError[];
}

/**
 * A JSON merge patch for ipaddresspools/status. The counters are raw JSON, so they are exact
 * beyond 2^53.
 */
export interface PoolStatusPatch {
  readonly status: Readonly<Record<string, unknown>>;
}

/**
 * The patch from the pool's actual status to the desired one. Undefined if they are equal.
 *
 * @param now RFC 3339, whole seconds.
 */
export function poolStatusPatch(
  object: CustomResource,
  view: PoolView,
  now: string,
): PoolStatusPatch | undefined {
  const current = fieldsOf(object.status);
  const name = object.metadata.name;
  const ipv4 = view.allocator.pools.count(name, "IPv4");
  const ipv6 = view.allocator.pools.count(name, "IPv6");
  const counters = {
    assignedIPv4: ipv4.inUse,
    assignedIPv6: ipv6.inUse,
    availableIPv4: ipv4.available,
    availableIPv6: ipv6.available,
  } as const;
  // The cache has the counters as JSON numbers, so counters beyond 2^53 are compared after
  // rounding.
  const sameCounters = Object.entries(counters).every(
    ([field, value]) => current[field] === Number(value),
  );
  const before: Condition[] = Array.isArray(current["conditions"]) ? current["conditions"] : [];
  const conditions = withCondition(before, conditionFor(object, view), now);
  const wallMs = Date.parse(now);
  const remembered = rememberedOf(object, view.allocator, wallMs).map(rememberedEntry);
  const stored = rememberedIn([object], wallMs).map(rememberedEntry);
  // A record that has ended causes no write. The next write drops it.
  const hasAllRecords = textsOf(remembered).isSubsetOf(textsOf(stored));
  if (sameCounters && conditions === before && hasAllRecords) return undefined;
  const numbers = Object.fromEntries(
    Object.entries(counters).map(([field, value]) => [field, exactInteger(value)]),
  );
  const rememberedAddresses = remembered.length === 0 ? null : remembered;
  return { status: { ...numbers, conditions, rememberedAddresses } };
}

/**
 * The current records of deleted Services, each with only its addresses of this pool. An address
 * that is in no pool, as after a typo, stays where it's stored.
 */
function rememberedOf(
  pool: CustomResource,
  allocator: Allocator,
  wallMs: number,
): LeftAllocation[] {
  const stored = rememberedIn([pool], wallMs).flatMap(({ addresses }) => addresses);
  const isInPool = (address: IpAddress): boolean => {
    const name = allocator.pools.rangeOf(address)?.pool.name;
    return name === undefined ? includesAddress(stored, address) : name === pool.metadata.name;
  };
  return allocator.remembered
    .list()
    .map((record) => ({ ...record, addresses: record.addresses.filter(isInPool) }))
    .filter(({ addresses, until }) => addresses.length > 0 && until > wallMs);
}

function textsOf(entries: readonly object[]): Set<string> {
  return new Set(entries.map((entry) => JSON.stringify(entry)));
}

function conditionFor(object: CustomResource, view: PoolView): NewCondition {
  const { name, generation } = object.metadata;
  const base = {
    type: VALID,
    ...(generation === undefined ? {} : { observedGeneration: generation }),
  };
  const own = view.errors.filter((error) => error.kind === "IPAddressPool" && error.name === name);
  if (own.length === 0) {
    return { ...base, status: "True", reason: "Accepted", message: "Herald uses this pool" };
  }
  const problems = own.map(({ path, message }) => `${path}: ${message}`).join("; ");
  const effect = effectOf(own, view.allocator.pools.byName.get(name));
  const message = clipMessage(`${problems}. ${effect}`);
  return { ...base, status: "False", reason: "ConfigurationError", message };
}

function effectOf(errors: readonly FieldError[], inUse: Pool | undefined): string {
  if (inUse === undefined || inUse.ranges.length === 0) {
    return "Herald assigns no addresses of this pool until you correct it.";
  }
  if (errors.every(({ isConflict }) => isConflict)) return "Herald uses the rest of this pool.";
  return "Herald uses the pool as it was before this change, but only until it restarts.";
}

/**
 * An integer that JSON.stringify writes digit by digit. The compiler's library doesn't know
 * `JSON.rawJSON` (Node 22 and later) yet.
 */
function exactInteger(value: bigint): unknown {
  return (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON(String(value));
}
