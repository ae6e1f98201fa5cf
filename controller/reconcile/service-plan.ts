/**
 * Decides what one Service gets, and what must be written. Pure, except that the allocator knows
 * the decision at once, before anything is written.
 *
 * Planning a second time gives the same plan, for example after a failed patch. The events follow
 * from the difference between the Service's actual and desired status.
 */
import {
  readServiceAnnotations,
  ANNOTATION_PREFIX,
  LEGACY_ANNOTATION_PREFIX,
  unknownAnnotation,
} from "../../lib/config/annotations.ts";
import type { Labels } from "../../lib/config/config.ts";
import { ADDRESS_ASSIGNED, hasReplaceableAddresses } from "../../lib/config/service-conditions.ts";
import { type EventBody, keyOf, type Service } from "../../lib/kube/objects.ts";
import {
  formatIpAddress,
  includesAddress,
  type IpAddress,
  rangeContains,
} from "../../lib/net/ip-address.ts";
import type { AllocationRequest, KeepRequest, Refusal } from "../allocator/allocation.ts";
import type { Allocator } from "../allocator/allocator.ts";
import { assignmentCondition } from "./assignment-condition.ts";
import { clipMessage, conditionOf, type NewCondition } from "./conditions.ts";
import { readServiceRequest } from "./service-request.ts";
import { statusAddresses, statusPatch, type ServiceStatusPatch } from "./service-status.ts";

export interface PlanContext {
  readonly allocator: Allocator;
  /** The loadBalancerClass served. Undefined means Services without one. */
  readonly lbClass: string | undefined;
  /** RFC 3339, whole seconds. */
  readonly now: string;
  readonly namespaceLabels: Labels;
  /** During its grace period, a Service keeps an address that it may no longer have. */
  readonly isInGracePeriod: boolean;
}

export interface ServicePlan {
  /** Absent when the status is as desired. */
  readonly patch?: ServiceStatusPatch;
  /** To be recorded after the patch. */
  readonly events: readonly EventBody[];
  /** A refused request that may succeed when another Service gives up an address. */
  readonly waiting?: WaitingRequest;
  /**
   * The plan must be made again when the holders of the requested addresses change, although
   * `waiting` doesn't cover the case. For example, the Service may then get one of two addresses,
   * or be refused for another reason.
   */
  readonly dependsOnHolders?: true;
  /**
   * The Service keeps an address that it shouldn't have. The next change of another object may make
   * the address valid again.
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

/** MetalLB's event reasons for Services that can't have an address. */
const IMPOSSIBLE_EVENTS = {
  NoClusterIp: "LoadBalancerFailed",
  NotEnoughClusterIps: "not enough clusterips",
} as const;

export function planService(service: Service, context: PlanContext): ServicePlan {
  const { allocator } = context;
  const key = keyOf(service);
  const parsed = readServiceRequest(service, context.lbClass, context.namespaceLabels);
  if (parsed.kind === "foreign" || parsed.kind === "none") {
    allocator.leave(key);
    // The status of a Service of another class belongs to another load balancer.
    if (parsed.kind === "foreign") return { events: [] };
    allocator.reserve(key, statusAddresses(service));
    const patch = statusPatch(service, { addresses: [] }, context.now);
    return patch === undefined ? { events: [] } : { patch, events: [] };
  }
  allocator.reserve(key, statusAddresses(service));
  switch (parsed.kind) {
    case "impossible":
      allocator.leave(key);
      return conclude(service, context, { ...parsed, event: IMPOSSIBLE_EVENTS[parsed.reason] });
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
  if (hasReplaceableAddresses(service)) allocator.avoidConflicts(request);
  const held = allocator.holding(request.service);
  const violation = requestsOtherAddress(allocator, request)
    ? undefined
    : allocator.validate(request);
  if (violation !== undefined && context.isInGracePeriod) {
    return planKeeping(service, context, request, { ...violation, event: "AllocationFailed" });
  }
  const result = allocator.allocate(request);
  if (result.kind === "refused") {
    if (held === undefined) allocateOneOfTwo(allocator, request);
    const problem: Problem = { ...(violation ?? result), event: "AllocationFailed" };
    const plan = planKeeping(service, context, { ...request, pool: undefined }, problem);
    const waits = WAITS.has(result.reason);
    const dependsOnHolders = waits ? request.addresses.length > 1 : request.addresses.length > 0;
    return {
      ...plan,
      ...(waits ? { waiting: { request, refusal: result } } : {}),
      ...(dependsOnHolders ? { dependsOnHolders } : {}),
    };
  }
  const plan = conclude(service, context, undefined, request);
  if (result.addresses.length === request.families.length) return plan;
  // The second address must come from the same pool.
  const second: AllocationRequest = { ...request, oneIsEnough: false, pool: result.pool };
  const refusal = allocator.allocate(second);
  return refusal.kind === "refused" ? { ...plan, waiting: { request: second, refusal } } : plan;
}

/** Whether the Service holds addresses, and itself requests different ones or another pool. */
function requestsOtherAddress(allocator: Allocator, request: AllocationRequest): boolean {
  const held = allocator.holding(request.service);
  if (held === undefined) return false;
  if (request.addresses.some((address) => !includesAddress(held.addresses, address))) return true;
  const { pool = held.pool } = request;
  if (pool === held.pool) return false;
  // The user may be moving the Service's address from its current pool to the requested pool. Then
  // the Service doesn't want another address.
  const { declared, ranges = [] } = allocator.pools.get(pool) ?? {};
  const isInPool = (address: IpAddress): boolean =>
    (declared ?? ranges).some((range) => rangeContains(range, address));
  return !held.addresses.every(isInPool);
}

/** With PreferDualStack, one of two requested addresses is better than none. */
function allocateOneOfTwo(allocator: Allocator, request: AllocationRequest): void {
  if (!request.oneIsEnough) return;
  for (const address of request.addresses) {
    if (!request.families.includes(address.family)) continue;
    const single = { ...request, addresses: [address], families: [address.family] };
    if (allocator.allocate(single).kind === "assigned") return;
  }
}

/** The Service keeps its valid addresses, and during the grace period also its invalid ones. */
function planKeeping(
  service: Service,
  context: PlanContext,
  request: KnownRequest,
  problem: Problem,
): ServicePlan {
  const { allocator, isInGracePeriod } = context;
  const isLosing = allocator.isLosing(request);
  const isValid = !isLosing && allocator.validate(request) === undefined;
  if (isValid || !isInGracePeriod) {
    allocator.keep(request);
    return conclude(service, context, problem, request);
  }
  allocator.forceKeep(request);
  const message = isLosing
    ? `${problem.message} If this lasts, the Service loses the address after a grace period of ` +
      "30 seconds to 10 minutes."
    : problem.message;
  return {
    ...conclude(service, context, { ...problem, message }, request),
    needsGracePeriod: true,
  };
}

/** What is known of a request, whether it can be read or not. */
type KnownRequest = KeepRequest & Partial<AllocationRequest>;

/** Compares what the Service holds now with its status. */
function conclude(
  service: Service,
  context: PlanContext,
  problem: Problem | undefined,
  request?: KnownRequest,
): ServicePlan {
  const { allocator } = context;
  const key = keyOf(service);
  const held = allocator.holding(key);
  const inStatus = statusAddresses(service);
  // After an exchange, the other Service may still have the address in its status.
  const addresses = (held?.addresses ?? []).filter(
    (address) => includesAddress(inStatus, address) || !allocator.isLeftByOthers(address, key),
  );
  const hint = unknownAnnotation(service.metadata);
  const condition = withHint(assignmentCondition(held, problem), hint);
  const patch = statusPatch(
    service,
    { addresses, condition, ...(held === undefined ? {} : { pool: held.pool }) },
    context.now,
  );
  if (patch === undefined) return { events: [] };
  const lost = inStatus.filter((address) => !includesAddress(held?.addresses ?? [], address));
  const gained = addresses.filter((address) => !includesAddress(inStatus, address));
  const events = [
    ...lossEvents(lost, allocator, request),
    ...gainEvents(gained, addresses),
    ...otherUseEvents(gained, allocator, request),
    ...problemEvents(service, condition, problem),
    ...deprecations(service),
  ];
  if (hint !== undefined) {
    events.push({ type: "Warning", reason: "UnknownAnnotation", message: hint });
  }
  return { patch, events };
}

/** Appends a sentence to the condition's message. */
function withHint(condition: NewCondition, hint: string | undefined): NewCondition {
  if (hint === undefined) return condition;
  const sentence = condition.message.replace(/\.?$/, ".");
  return { ...condition, message: clipMessage(`${sentence} ${hint}`) };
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
    const requestsOtherPool = pool !== undefined && pool !== owner;
    const requestsOtherIp = addresses.some(
      ({ family, value }) => family === address.family && value !== address.value,
    );
    if (requestsOtherPool || requestsOtherIp) continue;
    const why = allocator.validate(request, [address])?.message ?? conflictOn(address, allocator);
    if (why === undefined) continue;
    const message =
      `Removed ${formatIpAddress(address)} from this Service. ` +
      `${why} The condition ${ADDRESS_ASSIGNED} shows what the Service has now.`;
    return [{ type: "Warning", reason: "ClearAssignment", message }];
  }
  return [];
}

/** Describes the IP address conflict, if there is one. */
function conflictOn(address: IpAddress, allocator: Allocator): string | undefined {
  const mac = allocator.avoided.machineAt(address);
  if (mac === undefined) return undefined;
  return `The MAC address ${mac} answers ARP or NDP for it, so another machine may use it.`;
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

/** Warns if automatic assignment had to take an address that a Service or Node uses. */
function otherUseEvents(
  gained: readonly IpAddress[],
  allocator: Allocator,
  { service, addresses: requested = [] }: Partial<AllocationRequest> = {},
): EventBody[] {
  return gained.flatMap((address): EventBody[] => {
    const user = allocator.otherUserOf(address, service);
    if (user === undefined || includesAddress(requested, address)) return [];
    const use = user.includes("/")
      ? `Service ${user} has it in spec.externalIPs`
      : `it's an address of Node ${user}`;
    const message =
      `Assigned ${formatIpAddress(address)} because no other IP is free, but ${use}. ` +
      "Clients can reach the wrong destination. Replace this IP in the pool with an unused one.";
    return [{ type: "Warning", reason: "AddressUsedElsewhere", message }];
  });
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
