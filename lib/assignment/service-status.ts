/**
 * The difference between the status of a Service and the status that it should have, as one patch.
 * Pure.
 */
import { IP_ALLOCATED_FROM_POOL } from "../config/annotations.ts";
import {
  ADDRESS_ASSIGNED,
  ANNOUNCED,
  assignedAt,
  wasNeverAnnounced,
} from "../config/service-conditions.ts";
import type { Condition, LoadBalancerIngress, Service } from "../kube/objects.ts";
import {
  formatIpAddress,
  includesAddress,
  type IpAddress,
  tryParseIpAddress,
} from "../net/ip-address.ts";
import { conditionOf, type NewCondition, withAnnouncedTime, withCondition } from "./conditions.ts";

/**
 * The first value of the condition metallb.io/Announced. It's written in the same patch as the
 * Service's first address, so both conditions get the same `lastTransitionTime`. That is how
 * `wasNeverAnnounced` recognizes an address that no client has used yet.
 */
const NOT_ANNOUNCED_YET: NewCondition = {
  type: ANNOUNCED,
  status: "False",
  reason: "NotAnnouncedYet",
  message: "The address is new, and no node has announced it yet.",
};

/**
 * Replaces the condition metallb.io/Announced in the patch that takes an address from the Service,
 * because the former value is about that address.
 */
const ADDRESSES_CHANGED: NewCondition = {
  type: ANNOUNCED,
  status: "Unknown",
  reason: "NotAnnouncedYet",
  message: "The Service's addresses have changed, and Herald hasn't checked them yet.",
};

/**
 * A JSON merge patch for services/status. With a resourceVersion, it applies only to that version
 * of the Service.
 */
export interface ServiceStatusPatch {
  readonly metadata: {
    readonly resourceVersion?: string;
    readonly uid?: string;
    readonly annotations?: Readonly<Record<string, string | null>>;
  };
  readonly status: {
    readonly loadBalancer?: { readonly ingress: readonly LoadBalancerIngress[] | null };
    readonly conditions?: readonly Condition[] | null;
  };
}

/** What the status of a Service, and the annotation that names its pool, should contain. */
export interface DesiredStatus {
  readonly addresses: readonly IpAddress[];
  /** The name of the pool. If absent, the annotation is removed. */
  readonly pool?: string | undefined;
  /** The condition AddressAssigned. If absent, both of Herald's conditions are removed. */
  readonly condition?: NewCondition;
}

/**
 * The addresses in a Service's status. Host names and invalid texts, which another program wrote,
 * are left out.
 */
export function statusAddresses(service: Service): IpAddress[] {
  const ingress = service.status?.loadBalancer?.ingress ?? [];
  return ingress.flatMap(({ ip }) => (ip === undefined ? [] : (tryParseIpAddress(ip) ?? [])));
}

/**
 * The patch from the Service's actual status to the desired one. Undefined if they are equal.
 *
 * @param now RFC 3339, whole seconds.
 */
export function statusPatch(
  service: Service,
  desired: DesiredStatus,
  now: string,
): ServiceStatusPatch | undefined {
  const annotations = annotationsPatch(service, desired.pool);
  const ingress = ingressPatch(service, desired.addresses);
  const conditions = conditionsPatch(service, desired, now);
  if (annotations === undefined && ingress === undefined && conditions === undefined) {
    return undefined;
  }
  const { resourceVersion } = service.metadata;
  return {
    metadata: {
      ...(resourceVersion === undefined ? {} : { resourceVersion }),
      ...(annotations === undefined ? {} : { annotations }),
    },
    status: {
      ...(ingress === undefined ? {} : { loadBalancer: { ingress: nullIfEmpty(ingress) } }),
      ...(conditions === undefined ? {} : { conditions: nullIfEmpty(conditions) }),
    },
  };
}

/**
 * A patch that removes all addresses from the status. It applies to any version of the Service, and
 * needs no room in it. It names no address, so it can't add one, however late it arrives.
 */
export function removalPatch({ metadata: { uid } }: Service): ServiceStatusPatch {
  // The UID keeps the patch from applying to a new Service with the same name.
  return {
    metadata: uid === undefined ? {} : { uid },
    status: { loadBalancer: { ingress: null } },
  };
}

/** Replaces an empty list with null, which removes the field in a merge patch. */
function nullIfEmpty<T>(list: readonly T[]): readonly T[] | null {
  return list.length === 0 ? null : list;
}

/** The patch of the annotation that names the pool, if it's wrong. The value null removes it. */
function annotationsPatch(
  { metadata: { annotations } }: Service,
  pool: string | undefined,
): Record<string, string | null> | undefined {
  if (annotations?.[IP_ALLOCATED_FROM_POOL] === pool) return undefined;
  return { [IP_ALLOCATED_FROM_POOL]: pool ?? null };
}

function ingressPatch(
  service: Service,
  addresses: readonly IpAddress[],
): LoadBalancerIngress[] | undefined {
  const current = service.status?.loadBalancer?.ingress ?? [];
  const desired = addresses.map((address): LoadBalancerIngress => ({
    ip: formatIpAddress(address),
    ipMode: "VIP",
  }));
  const isSame =
    current.length === desired.length &&
    current.every((entry, index) => isSameIngress(entry, desired[index]));
  return isSame ? undefined : desired;
}

/** Whether two entries of `status.loadBalancer.ingress` are equal. An absent ipMode means VIP. */
function isSameIngress(
  current: LoadBalancerIngress,
  desired: LoadBalancerIngress | undefined,
): boolean {
  return (
    current.ip === desired?.ip &&
    current.hostname === undefined &&
    (current.ipMode ?? "VIP") === "VIP"
  );
}

function conditionsPatch(
  service: Service,
  desired: DesiredStatus,
  now: string,
): readonly Condition[] | undefined {
  const { condition } = desired;
  const current = service.status?.conditions ?? [];
  if (condition === undefined) {
    const others = current.filter(({ type }) => type !== ADDRESS_ASSIGNED && type !== ANNOUNCED);
    return others.length === current.length ? undefined : others;
  }
  const next = withCondition(current, condition, now, assignmentTime(service, desired, now));
  const isNew =
    condition.status === "True" &&
    statusAddresses(service).length === 0 &&
    conditionOf(current, ANNOUNCED) === undefined;
  if (isNew) return withCondition(next, NOT_ANNOUNCED_YET, now);
  const wasNew = wasNeverAnnounced(current);
  const losesAddress = statusAddresses(service).some(
    (each) => !includesAddress(desired.addresses, each),
  );
  const isOutdated = losesAddress && conditionOf(current, ANNOUNCED) !== undefined;
  const replacement = wasNew ? NOT_ANNOUNCED_YET : ADDRESSES_CHANGED;
  const updated = isOutdated ? withCondition(next, replacement, now) : next;
  if (updated === current) return undefined;
  return withAnnouncedTime(updated, { isNew: wasNew, now });
}

/**
 * The new time of the condition AddressAssigned, which says when the Service last got an address.
 * The Services on a shared IP are ordered by it. Undefined if the time stays.
 */
function assignmentTime(
  service: Service,
  { addresses, condition }: DesiredStatus,
  now: string,
): string | undefined {
  // The message names the addresses, so the time stays if another program has only removed them.
  const old = conditionOf(service.status?.conditions, ADDRESS_ASSIGNED);
  if (old?.message === condition?.message) return undefined;
  const before = statusAddresses(service);
  if (addresses.some((address) => !includesAddress(before, address))) return now;
  const isAdopted = addresses.length > 0 && assignedAt(service) === undefined;
  return isAdopted ? service.metadata.creationTimestamp : undefined;
}

/** The Service as the API server stores it after the patch. */
export function withStatusPatch(service: Service, patch: ServiceStatusPatch): Service {
  const { loadBalancer, conditions = service.status?.conditions } = patch.status;
  const { ingress } = loadBalancer ?? service.status?.loadBalancer ?? {};
  const annotations = Object.entries({
    ...service.metadata.annotations,
    ...patch.metadata.annotations,
  }).filter((entry): entry is [string, string] => entry[1] !== null);
  return {
    ...service,
    metadata: { ...service.metadata, annotations: Object.fromEntries(annotations) },
    status: {
      loadBalancer: { ingress: [...(ingress ?? [])] },
      conditions: [...(conditions ?? [])],
    },
  };
}
