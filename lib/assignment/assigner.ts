/**
 * Connects Services to the allocator: takes over the addresses in their statuses, tells it what
 * they request, and asks it in the right order. The controller and the plugin's predictions both
 * use it. Pure.
 */

import { allAddressesOf, type AllocationRequest, restrictionsOf } from "../allocator/allocation.ts";
import type { Allocator } from "../allocator/allocator.ts";
import { digestOf, returnDeadline } from "../allocator/former-addresses.ts";
import type { LeftAllocation } from "../allocator/remembered-addresses.ts";
import { compareText } from "../compare-text.ts";
import { allocatedFromPoolOf } from "../config/annotations.ts";
import type { Labels } from "../config/config.ts";
import { keyOf, namespacedNameOf, type Service } from "../kube/objects.ts";
import { includesAddress, type IpAddress } from "../net/ip-address.ts";
import { externalIpsOf, otherClassIpsOf } from "../placement/external-ips.ts";
import {
  originOf,
  ORIGINS,
  recordedFormerOf,
  recordedRestrictionsOf,
} from "./assignment-condition.ts";
import { toleranceOf } from "./pool-access.ts";
import { decideService, type ServiceDecision } from "./service-plan.ts";
import { hasSharingKey, readServiceRequest, type ServiceRequest } from "./service-request.ts";
import { statusAddresses } from "./service-status.ts";

/** The allocator that an `Assigner` drives, and its view of the cluster. */
export interface AssignerOptions {
  readonly allocator: Allocator;
  readonly namespaceLabels: (namespace: string) => Labels | undefined;
  /** The names of the pools whose namespace selectors match no namespace. */
  readonly poolsWithoutNamespace: () => ReadonlySet<string>;
  /** Whether a speaker reports that a gained address has passed the check for conflicts. */
  readonly isChecked: (address: string) => boolean;
  readonly lbClass: string | undefined;
  readonly services: { get(key: string): Service | undefined; list(): readonly Service[] };
  /** Whether this version of the Service is older than the last write of its status. */
  readonly isOutdated: (service: Service) => boolean;
  /** A cache of the Services' requests. Its owner clears it when anything but a status changes. */
  readonly requests?: Map<string, ServiceRequest>;
}

/** The circumstances of one decision. */
export interface Turn {
  /** The time in milliseconds since 1970. */
  readonly wallMs: number;
  /** Whether the Service ("namespace/name") may still keep an address that has become invalid. */
  readonly isInGracePeriod: (key: string) => boolean;
  /** Commits the decision that gives another Service its former address back. */
  readonly giveBack: (decision: ServiceDecision) => void;
}

/** Keeps the allocator informed about the Services, and decides which addresses each one gets. */
export class Assigner {
  readonly #options: AssignerOptions;

  constructor(options: AssignerOptions) {
    this.#options = options;
  }

  /**
   * Allocates the addresses in its status to each Service that has no allocation. If two Services
   * have the same address and can't share it, the one that Herald gave it to wins, or else the
   * older one. Call it before any address is assigned. Returns the Services in that order.
   */
  adoptAll(services = this.#options.services.list()): Service[] {
    const byOrigin = Map.groupBy(services.toSorted(compareByAge), originOf);
    const ordered = ORIGINS.flatMap((origin) => byOrigin.get(origin) ?? []);
    for (const service of ordered) {
      this.#adopt(service);
      this.observe(service);
    }
    return ordered;
  }

  /**
   * Takes over what else an earlier controller has left. Call it after the first `adoptAll`.
   *
   * @param remembered The records in the statuses of the pools, the oldest first.
   */
  adoptRecords(remembered: readonly LeftAllocation[]): void {
    const { allocator, lbClass, services: cache } = this.#options;
    for (const record of remembered) allocator.adoptRemembered(record);
    // If Herald's --lb-class has changed, Services that are now of another loadBalancerClass can
    // have addresses that Herald assigned. Those stay reserved, in case the flag changes back.
    for (const service of cache.list()) {
      this.#adoptFormer(service);
      const inStatus = otherClassIpsOf(service, lbClass).filter(
        (address) => allocator.servicesOn(address).size === 0,
      );
      if (inStatus.length === 0) continue;
      allocator.observe(keyOf(service), { elsewhere: usedElsewhere(service, lbClass), inStatus });
    }
  }

  /** Takes over the addresses of a Service that has just appeared. */
  adoptNew(service: Service): void {
    // A restore of etcd can bring back a deleted Service, with its addresses.
    if (allocatedFromPoolOf(service.metadata) !== undefined) this.#adopt(service);
    this.#adoptFormer(service);
  }

  /**
   * Remembers the addresses of a Service if this change deletes it, or gives it another type. Call
   * it before the addresses are released. A Service without any leaves those that it has lost.
   *
   * @param after Undefined if the Service is deleted.
   */
  rememberIfLeaving(before: Service, after: Service | undefined, wallMs: number): void {
    if (after?.spec.type === "LoadBalancer") return;
    const { allocator } = this.#options;
    const service = keyOf(before);
    const { addresses } = allocator.allocations.get(service) ?? allocator.formerOf(service) ?? {};
    const parsed = this.#parse(before);
    if (addresses === undefined || !("request" in parsed)) return;
    const request = digestOf(parsed.request);
    allocator.remembered.add({ service, addresses, request, until: returnDeadline(wallMs) });
  }

  /**
   * Tells the allocator what the Service requests, uses, and has in its status. This can't wait
   * until the Service is reconciled, because other Services get addresses in the meantime.
   */
  observe(service: Service, parsed = this.#read(service)): void {
    const key = keyOf(service);
    const { allocator } = this.#options;
    const former = allocator.formerOf(key);
    if (
      former !== undefined &&
      !("request" in parsed && former.request === digestOf(parsed.request))
    ) {
      allocator.setFormer(key, undefined);
    }
    const isOurs = parsed.kind !== "foreign" && !this.#options.isOutdated(service);
    allocator.observe(key, {
      requested: parsed.kind === "wanted" ? parsed.request.addresses : [],
      elsewhere: usedElsewhere(service, this.#options.lbClass),
      inStatus: isOurs ? statusAddresses(service) : [],
    });
  }

  #read(service: Service): ServiceRequest {
    const { requests } = this.#options;
    const key = keyOf(service);
    const parsed = requests?.get(key) ?? this.#parse(service);
    requests?.set(key, parsed);
    return parsed;
  }

  #parse(service: Service): ServiceRequest {
    const { lbClass, namespaceLabels, poolsWithoutNamespace } = this.#options;
    const pools = poolsWithoutNamespace();
    const labels = namespaceLabels(namespacedNameOf(service.metadata).namespace);
    const parsed = readServiceRequest(service, lbClass, labels ?? {});
    if (pools.size === 0 || !("request" in parsed)) return parsed;
    const tolerates = toleranceOf(pools, service.metadata.labels);
    return { ...parsed, request: { ...parsed.request, tolerates } } as ServiceRequest;
  }

  #requestOf(key: string): AllocationRequest | undefined {
    const service = this.#options.services.get(key);
    const parsed = service && this.#read(service);
    return parsed?.kind === "wanted" ? parsed.request : undefined;
  }

  /**
   * The keys of the Services, the oldest first. Services that request a particular address come
   * before all others, because the others can take any address.
   */
  inServingOrder(unordered: readonly Service[]): string[] {
    const byAge = unordered.toSorted(compareByAge).map(keyOf);
    const groups = Map.groupBy(byAge, (key) => this.requestsAnother(key));
    return [true, false].flatMap((requests) => groups.get(requests) ?? []);
  }

  /** Whether the Service requests a specific address that isn't allocated to it. */
  requestsAnother(key: string): boolean {
    const allocated = this.#options.allocator.allocations.get(key)?.addresses ?? [];
    return (
      this.#requestOf(key)?.addresses.some((each) => !includesAddress(allocated, each)) === true
    );
  }

  /**
   * Decides what a Service gets. If that is an address that other Services have lost, it first goes
   * back to those of them that may have it. So they come first, in whatever order Services are
   * reconciled. The caller commits the result.
   *
   * @param asked The Services that have had their turn, or are having it.
   */
  decide(service: Service, turn: Turn, asked = new Set<string>()): ServiceDecision {
    asked.add(keyOf(service));
    this.#options.allocator.remembered.expire(turn.wallMs);
    // The Service can be offered each address of a large pool in turn, too many for a recursion.
    for (;;) {
      const decision = decideService(service, this.#read(service), {
        allocator: this.#options.allocator,
        isInGracePeriod: turn.isInGracePeriod(keyOf(service)),
        requestOf: (key) => this.#requestOf(key),
        isChecked: this.#options.isChecked,
        wallMs: turn.wallMs,
      });
      if (!this.#askFormerOwners(decision, turn, asked)) return decision;
    }
  }

  /**
   * Gives a turn to the Services that have lost an address which is new to the decision's Service.
   * Returns whether there were any, in which case the decision may be outdated.
   */
  #askFormerOwners(decision: ServiceDecision, turn: Turn, asked: Set<string>): boolean {
    const { allocator, services: cache } = this.#options;
    const { addresses: current = [] } = allocator.allocations.get(decision.service) ?? {};
    const had = [...current, ...allAddressesOf(allocator.formerOf(decision.service))];
    for (const address of decision.allocation?.addresses ?? []) {
      if (includesAddress(had, address)) continue;
      let hasAsked = false;
      for (const key of allocator.formerOwnersOf(address)) {
        const owner = asked.has(key) ? undefined : cache.get(key);
        if (owner === undefined) continue;
        hasAsked = true;
        const ofOwner = this.decide(owner, turn, asked);
        if (includesAddress(ofOwner.allocation?.addresses ?? [], address)) turn.giveBack(ofOwner);
      }
      if (hasAsked) return true;
    }
    return false;
  }

  #adopt(service: Service): void {
    const { allocator } = this.#options;
    const key = keyOf(service);
    if (allocator.allocations.has(key)) return;
    const parsed = this.#read(service);
    // If the cache lacks our last write, the status may have an address that another Service has
    // now.
    const pool = this.#options.isOutdated(service)
      ? undefined
      : allocatedFromPoolOf(service.metadata);
    if ("request" in parsed) {
      const mayConflict = pool !== undefined && this.#mayHaveShared(service);
      const { sharing } = parsed.request;
      const inStatus = statusAddresses(service);
      const present = allocator.pools.poolOfAll(inStatus);
      const despite =
        present !== undefined && present.name === (pool ?? present.name)
          ? restrictionsOf(present, parsed.request)
          : recordedRestrictionsOf(service, inStatus);
      allocator.adopt(key, inStatus, { sharing, pool, mayConflict, despite });
    }
  }

  /** Reads from the condition of a Service that is new to this controller what it's to get back. */
  #adoptFormer(service: Service): void {
    const former = recordedFormerOf(service);
    if (former === undefined) return;
    const parsed = this.#read(service);
    if (!("request" in parsed) || former.request !== digestOf(parsed.request)) return;
    this.#options.allocator.adoptFormer(keyOf(service), former, parsed.request.sharing);
  }

  /**
   * Whether Herald itself may have let the Service share its addresses with their other owners.
   * Only then does a conflict get a grace period. Otherwise, another program has copied an address.
   */
  #mayHaveShared(service: Service): boolean {
    const origin = originOf(service);
    if (origin !== "assigned") return origin === "kept";
    const { allocator, services: cache } = this.#options;
    const others = statusAddresses(service).flatMap((each) => allocator.servicesOn(each).names(1));
    // If the cache lacks an owner, the restore of etcd that brought this Service back has deleted
    // that owner, whose addresses are about to be freed.
    return [service, ...others.map((key) => cache.get(key))].some(
      (each) => each === undefined || hasSharingKey(each),
    );
  }
}

/** Compares Services for `Array.sort`: the oldest first, and by name if they have the same age. */
function compareByAge(a: Service, b: Service): number {
  const { creationTimestamp: ageA = "" } = a.metadata;
  const { creationTimestamp: ageB = "" } = b.metadata;
  return compareText(ageA, ageB) || compareText(keyOf(a), keyOf(b));
}

/** The IPs of a Service that Herald didn't assign: `externalIPs`, and those of another class. */
function usedElsewhere(service: Service, lbClass: string | undefined): IpAddress[] {
  return [...externalIpsOf(service), ...otherClassIpsOf(service, lbClass)];
}
