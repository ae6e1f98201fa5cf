/**
 * Decides what one Service gets, and what must be written. Pure, except that the allocator knows
 * the decision at once, before anything is written.
 *
 * Planning a second time gives the same plan, for example after a failed patch. The events follow
 * from the difference between what the Service shows and what it should show.
 */
import {
  readServiceAnnotations,
  ANNOTATION_PREFIX,
  LEGACY_ANNOTATION_PREFIX,
  unknownAnnotation,
} from "../../lib/config/annotations.ts";
import type { Labels } from "../../lib/config/config.ts";
import { type EventBody, keyOf, type Service } from "../../lib/kube/objects.ts";
import {
  formatIpAddress,
  includesAddress,
  type IpAddress,
  rangeContains,
} from "../../lib/net/ip-address.ts";
import type { AllocationRequest, KeepRequest, Refusal } from "../allocator/allocation.ts";
import type { Allocator } from "../allocator/allocator.ts";
import { addressList } from "../allocator/refusals.ts";
import {
  ADDRESS_ASSIGNED,
  clipMessage,
  conditionOf,
  type NewCondition,
  wasNeverAnnounced,
} from "./conditions.ts";
import { readServiceRequest } from "./service-request.ts";
import { statusAddresses, statusPatch, type ServiceStatusPatch } from "./service-status.ts";

export interface PlanContext {
  readonly allocator: Allocator;
  /** The loadBalancerClass served; empty means Services without one. */
  readonly lbClass: string;
  /** RFC 3339, whole seconds. */
  readonly now: string;
  readonly namespaceLabels: Labels;
  /**
   * A Service that can't keep its address, although it requests nothing else, has it a while
   * longer.
   */
  readonly isInGracePeriod: boolean;
}

export interface ServicePlan {
  /** Absent when the Service shows what it should. */
  readonly patch?: ServiceStatusPatch;
  /** To be recorded after the patch. */
  readonly events: readonly EventBody[];
  /**
   * A request that may be granted as soon as another Service gives up an address, and the current
   * answer to it.
   */
  readonly waiting?: WaitingRequest;
  /**
   * The Service keeps an address that it shouldn't have. The next change of another object may
   * solve this.
   */
  readonly needsGracePeriod?: true;
}

export interface WaitingRequest {
  readonly request: AllocationRequest;
  readonly refusal: Refusal;
}

/** Why a Service has no address, or not the one that it requests. */
interface Problem {
  readonly reason: string;
  readonly message: string;
  /** The reason of the event, as in MetalLB. */
  readonly event: "AllocationFailed" | "LoadBalancerFailed" | "not enough clusterips";
}

/** These refusals end when another Service gives up an address. */
const WAITS: ReadonlySet<string> = new Set(["NoFreeAddress", "AddressInUse", "SharingConflict"]);

export function planService(service: Service, context: PlanContext): ServicePlan {
  const { allocator } = context;
  const key = keyOf(service);
  const parsed = readServiceRequest(service, context.lbClass, context.namespaceLabels);
  if (parsed.kind === "foreign" || parsed.kind === "none") {
    allocator.leave(key);
    // The status of a Service of another class belongs to another load balancer.
    if (parsed.kind === "foreign") return { events: [] };
    allocator.guard(key, statusAddresses(service));
    const patch = statusPatch(service, { addresses: [] }, context.now);
    return patch === undefined ? { events: [] } : { patch, events: [] };
  }
  allocator.guard(key, statusAddresses(service));
  switch (parsed.kind) {
    case "impossible":
      allocator.leave(key);
      return conclude(service, context, {
        ...parsed,
        event:
          parsed.reason === "NotEnoughClusterIps" ? "not enough clusterips" : "LoadBalancerFailed",
      });
    case "unreadable":
      return planKeeping(service, context, parsed.request, {
        reason: "InvalidRequest",
        message: parsed.message,
        event: "LoadBalancerFailed",
      });
    case "wanted":
      return planWanted(service, context, parsed.request);
  }
}

function planWanted(
  service: Service,
  context: PlanContext,
  request: AllocationRequest,
): ServicePlan {
  const { allocator } = context;
  // No client depends on an address that no node has announced. Any other stays, whatever other
  // machines do.
  if (request.addresses.length === 0 && wasNeverAnnounced(service.status?.conditions)) {
    allocator.avoidConflicts(request);
  }
  const held = allocator.holding(request.service);
  const { pool: named = held?.pool ?? "" } = request;
  // The requested pool can be about to get the address of the Service from another pool.
  const { declared, ranges = [] } = allocator.pools.get(named) ?? {};
  const mayStay = (address: IpAddress): boolean =>
    named === held?.pool || (declared ?? ranges).some((range) => rangeContains(range, address));
  const seeksOther =
    held !== undefined &&
    !(
      held.addresses.every(mayStay) &&
      request.addresses.every((address) => includesAddress(held.addresses, address))
    );
  const violation = seeksOther ? undefined : allocator.validate(request);
  if (violation !== undefined && context.isInGracePeriod) {
    return planKeeping(service, context, request, { ...violation, event: "AllocationFailed" });
  }
  const result = allocator.allocate(request);
  if (result.kind === "refused") {
    // With PreferDualStack, one of two requested addresses is better than none.
    if (held === undefined && request.oneIsEnough && request.addresses.length > 1) {
      request.addresses.some(
        (address) =>
          allocator.allocate({ ...request, addresses: [address], families: [address.family] })
            .kind === "assigned",
      );
    }
    const plan = planKeeping(
      service,
      context,
      { ...request, pool: undefined },
      { ...(violation ?? result), event: "AllocationFailed" },
    );
    return WAITS.has(result.reason) ? { ...plan, waiting: { request, refusal: result } } : plan;
  }
  const plan = conclude(service, context, undefined, request);
  if (result.addresses.length === request.families.length) return plan;
  // The second address must come from the same pool.
  const second: AllocationRequest = { ...request, oneIsEnough: false, pool: result.pool };
  const refusal = allocator.allocate(second);
  return refusal.kind === "refused" ? { ...plan, waiting: { request: second, refusal } } : plan;
}

/** The Service keeps what it may, and for some time also what it may not. */
function planKeeping(
  service: Service,
  context: PlanContext,
  request: KnownRequest,
  problem: Problem,
): ServicePlan {
  const { allocator, isInGracePeriod } = context;
  const isLosing = allocator.isLosing(request);
  if (!isInGracePeriod || (!isLosing && allocator.validate(request) === undefined)) {
    allocator.keep(request);
    return conclude(service, context, problem, request);
  }
  allocator.forceKeep(request);
  const message = isLosing
    ? `${problem.message} If this lasts, the Service loses the address.`
    : problem.message;
  return {
    ...conclude(service, context, { ...problem, message }, request),
    needsGracePeriod: true,
  };
}

/** What is known of a request, whether it can be read or not. */
type KnownRequest = KeepRequest & Partial<AllocationRequest>;

/** Compares what the Service holds now with what it shows. */
function conclude(
  service: Service,
  context: PlanContext,
  problem: Problem | undefined,
  request?: KnownRequest,
): ServicePlan {
  const { allocator } = context;
  const key = keyOf(service);
  const held = allocator.holding(key);
  const shown = statusAddresses(service);
  // After an exchange, the other Service may still show the address.
  const addresses = (held?.addresses ?? []).filter(
    (address) => includesAddress(shown, address) || !allocator.isLeftByOthers(address, key),
  );
  const hint = unknownAnnotation(service.metadata);
  const found = conditionFor(held, problem);
  const condition =
    hint === undefined
      ? found
      : { ...found, message: clipMessage(`${found.message.replace(/\.?$/, ".")} ${hint}`) };
  const patch = statusPatch(
    service,
    { addresses, condition, ...(held === undefined ? {} : { pool: held.pool }) },
    context.now,
  );
  if (patch === undefined) return { events: [] };
  const lost = shown.filter((address) => !includesAddress(held?.addresses ?? [], address));
  const gained = addresses.filter((address) => !includesAddress(shown, address));
  const events = [
    ...lossEvents(lost, allocator, request),
    ...gainEvents(gained, addresses),
    ...problemEvents(service, condition, problem),
    ...deprecations(service),
    ...(hint === undefined
      ? []
      : [{ type: "Warning" as const, reason: "UnknownAnnotation", message: hint }]),
  ];
  return { patch, events };
}

function conditionFor(
  held: { readonly addresses: readonly IpAddress[]; readonly pool: string } | undefined,
  problem: Problem | undefined,
): NewCondition {
  const type = ADDRESS_ASSIGNED;
  const assignment =
    held === undefined ? "" : `${addressList(held.addresses)} from pool "${held.pool}"`;
  if (problem === undefined) {
    return { type, status: "True", reason: "Assigned", message: assignment };
  }
  if (held === undefined) {
    return { type, status: "False", reason: problem.reason, message: clipMessage(problem.message) };
  }
  return {
    type,
    status: "True",
    reason: "RequestRefused",
    message: clipMessage(`The Service keeps ${assignment}. ${problem.message}`),
  };
}

/** A Service that gives up an address at its own request needs no event. */
function lossEvents(
  lost: readonly IpAddress[],
  allocator: Allocator,
  request: KnownRequest | undefined,
): EventBody[] {
  if (request === undefined) return [];
  const { addresses = [], pool } = request;
  for (const address of lost) {
    const owner = allocator.poolOf(address) ?? pool;
    if (
      (pool ?? owner) !== owner ||
      (addresses.length > 0 && !includesAddress(addresses, address))
    ) {
      continue;
    }
    const machine = allocator.avoided.machineAt(address);
    const why =
      allocator.validate(request, [address])?.message ??
      (machine === undefined
        ? undefined
        : `Another machine uses it. The MAC address of that machine is ${machine}.`);
    if (why !== undefined) {
      return [
        {
          type: "Warning",
          reason: "ClearAssignment",
          message: `Removed ${formatIpAddress(address)} from this Service. ${why} The condition ${ADDRESS_ASSIGNED} shows what the Service has now.`,
        },
      ];
    }
  }
  return [];
}

function gainEvents(gained: readonly IpAddress[], addresses: readonly IpAddress[]): EventBody[] {
  const [first] = gained;
  if (first === undefined) return [];
  const quoted = addresses.map((address) => JSON.stringify(formatIpAddress(address)));
  const message =
    gained.length < addresses.length
      ? `Assigned additional IP ${JSON.stringify(formatIpAddress(first))}`
      : `Assigned IP [${quoted.join(" ")}]`;
  return [{ type: "Normal", reason: "IPAllocated", message }];
}

/** One event when the reason or its message changes, and none for a retry. */
function problemEvents(
  service: Service,
  { reason, message }: NewCondition,
  problem: Problem | undefined,
): EventBody[] {
  const before = conditionOf(service.status?.conditions, ADDRESS_ASSIGNED);
  if (problem === undefined || (before?.reason === reason && before.message === message)) return [];
  return [{ type: "Warning", reason: problem.event, message }];
}

function deprecations(service: Service): EventBody[] {
  return readServiceAnnotations(service.metadata).legacyKeys.map((key) => {
    const replacement = key.replace(LEGACY_ANNOTATION_PREFIX, ANNOTATION_PREFIX);
    return {
      type: "Warning",
      reason: "deprecatedAnnotation",
      message: `The annotation ${key} is deprecated. Use ${replacement} instead.`,
    };
  });
}
