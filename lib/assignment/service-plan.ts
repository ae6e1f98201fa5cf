/**
 * Decides what one Service gets, and what must be written once the allocator has committed that.
 * Pure.
 *
 * Planning a second time gives the same plan, for example after a failed patch. The events follow
 * from the difference between the Service's actual and desired status.
 */

import { allAddressesOf, type Decision, type KnownRequest } from "../allocator/allocation.ts";
import type { Allocator } from "../allocator/allocator.ts";
import type { DecisionContext } from "../allocator/decide.ts";
import {
  readServiceAnnotations,
  ANNOTATION_PREFIX,
  LEGACY_ANNOTATION_PREFIX,
  unknownAnnotationWarning,
} from "../config/annotations.ts";
import { matchesAny } from "../config/label-selector.ts";
import {
  ADDRESS_ASSIGNED,
  gainedAddressOf,
  hasReplaceableAddresses,
} from "../config/service-conditions.ts";
import { type EventBody, keyOf, type Service } from "../kube/objects.ts";
import {
  formatIpAddress,
  includesAddress,
  type IpAddress,
  tryParseIpAddress,
} from "../net/ip-address.ts";
import type { REASONS } from "../reasons/reasons.ts";
import { assignmentCondition } from "./assignment-condition.ts";
import { clipMessage, conditionOf, type NewCondition } from "./conditions.ts";
import type { ServiceRequest } from "./service-request.ts";
import {
  removalPatch,
  statusAddresses,
  statusPatch,
  type ServiceStatusPatch,
} from "./service-status.ts";

/** The allocator's decision about a Service, together with the request that it answers. */
export interface ServiceDecision extends Decision {
  readonly parsed: ServiceRequest;
  /** Whether the Service lacks an address that it wants, and might get if other Services change. */
  readonly isWaiting?: boolean;
  /** The one of its two addresses that the Service got later, until a node has announced it. */
  readonly gained?: IpAddress | undefined;
}

/** What the decision about a Service depends on, apart from the Service. */
export interface ServiceContext extends DecisionContext {
  readonly allocator: Allocator;
  /** Whether a speaker reports that a gained address has passed the check for conflicts. */
  readonly isChecked?: (address: string) => boolean;
}

/** What the controller must write for one Service: a status patch, and events. */
export interface ServicePlan {
  /** The patch of the Service's status. Absent if the status is correct already. */
  readonly patch?: ServiceStatusPatch;
  /**
   * Whether the patch only empties the status, to end a cross-namespace conflict. The next plan
   * writes the addresses that the Service may have.
   */
  readonly isRemoval?: boolean;
  /** The events to record on the Service after the patch has succeeded. */
  readonly events: readonly EventBody[];
}

/** Why a Service has no address, or not the one that it requests. */
export interface UnmetRequest {
  readonly reason: keyof typeof REASONS.assigned;
  readonly message: string;
  /** The reason of the event, as in MetalLB. */
  readonly event: "AllocationFailed" | "LoadBalancerFailed" | "not enough clusterips";
}

/** MetalLB's event reasons for Services that can't have an address. */
const IMPOSSIBLE_EVENTS = {
  NoClusterIp: "LoadBalancerFailed",
  NotEnoughClusterIps: "not enough clusterips",
} as const;

/**
 * Asks the allocator which addresses the Service should have, and commits nothing. A Service that
 * can't have an address from Herald, such as one of type ClusterIP, gets no allocation.
 */
export function decideService(
  service: Service,
  parsed: ServiceRequest,
  { allocator, isChecked, ...context }: ServiceContext,
): ServiceDecision {
  if (!("request" in parsed)) return { service: keyOf(service), parsed };
  const isReplaceable = hasReplaceableAddresses(service);
  const inStatus = statusAddresses(service);
  const recorded = gainedAddressOf(service);
  const unchecked =
    recorded === undefined || isChecked?.(recorded) === true
      ? undefined
      : tryParseIpAddress(recorded);
  const decision = allocator.decide(parsed.request, {
    ...context,
    inStatus,
    isReplaceable,
    unchecked,
  });
  const hasAll = decision.allocation?.addresses.length === parsed.request.families.length;
  const isUnmet = parsed.kind === "wanted" && (decision.refusal !== undefined || !hasAll);
  const replaceable = isReplaceable ? decision.allocation?.addresses : unchecked && [unchecked];
  const hasLastResort = replaceable?.some((each) => allocator.isOfOtherHost(each)) === true;
  // If no pool has a former address, no other Service can take it or free it.
  const mayReturn = allAddressesOf(decision.former).some(
    (each) =>
      !includesAddress(decision.allocation?.addresses ?? [], each) &&
      allocator.pools.rangeOf(each) !== undefined,
  );
  const isWaiting = isUnmet || hasLastResort || mayReturn;
  const gained = gainedAmong(decision.allocation?.addresses ?? [], inStatus, unchecked);
  return { ...decision, parsed, isWaiting, gained };
}

/** The one of two addresses that needs a check of its own. Two new ones are checked together. */
function gainedAmong(
  addresses: readonly IpAddress[],
  inStatus: readonly IpAddress[],
  unchecked: IpAddress | undefined,
): IpAddress | undefined {
  if (addresses.length !== 2) return undefined;
  if (unchecked !== undefined && includesAddress(addresses, unchecked)) return unchecked;
  const added = addresses.filter((address) => !includesAddress(inStatus, address));
  return added.length === 1 ? added[0] : undefined;
}

/**
 * Computes the patch and the events that bring the Service's status in line with a decision, which
 * the allocator must have committed.
 *
 * @param now RFC 3339, whole seconds
 */
export function planService(
  service: Service,
  decision: ServiceDecision,
  { allocator, now }: { readonly allocator: Allocator; readonly now: string },
): ServicePlan {
  const { service: key, allocation, parsed } = decision;
  // The status of a Service of another class belongs to another load balancer.
  if (parsed.kind === "foreign") return { events: [] };
  if (parsed.kind === "none") {
    const patch = statusPatch(service, { addresses: [] }, now);
    return patch === undefined ? { events: [] } : { patch, events: [] };
  }
  const request = "request" in parsed ? parsed.request : undefined;
  const problem = problemOf(decision);
  const inStatus = statusAddresses(service);
  // After a swap, the other Service may still have the address in its status.
  const addresses = (allocation?.addresses ?? []).filter(
    (each) => includesAddress(inStatus, each) || !allocator.servicesOn(each).hasOtherReleasing(key),
  );
  const hint = unknownAnnotationWarning(service.metadata);
  const condition = [
    toleranceHint(decision, allocator),
    selectorHint(service, decision, allocator),
    hint,
  ].reduce(withHint, assignmentCondition(decision, problem, decision.gained));
  const patch = statusPatch(service, { addresses, condition, pool: allocation?.pool }, now);
  if (patch === undefined) return { events: [] };
  const lost = inStatus.filter((address) => !includesAddress(allocation?.addresses ?? [], address));
  if (decision.hasCrossNamespaceConflict === true && lost.length > 0) {
    const events = lossEvents(lost, allocator, request);
    return { patch: removalPatch(service), isRemoval: true, events };
  }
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

/** Why the Service doesn't get what it requests. Undefined if it does. */
export function problemOf({ parsed, refusal, grace }: ServiceDecision): UnmetRequest | undefined {
  if (parsed.kind === "impossible") return { ...parsed, event: IMPOSSIBLE_EVENTS[parsed.reason] };
  const problem: UnmetRequest | undefined =
    parsed.kind === "unreadable"
      ? { reason: "InvalidRequest", message: parsed.message, event: "LoadBalancerFailed" }
      : refusal && { ...refusal, event: "AllocationFailed" };
  if (problem === undefined || grace !== "losing") return problem;
  const message =
    `${problem.message} If this lasts, the Service loses the address after a grace period of ` +
    "30 seconds to 10 minutes.";
  return { ...problem, message };
}

/** The warning for a Service that has its address only because a pool selects no namespace. */
function toleranceHint(
  { allocation, parsed }: ServiceDecision,
  allocator: Allocator,
): string | undefined {
  const pool = allocation && allocator.pools.byName.get(allocation.pool);
  if (pool === undefined || !("request" in parsed) || parsed.request.tolerates?.(pool) !== true) {
    return undefined;
  }
  return (
    `The namespaceSelectors of pool "${pool.name}" match no namespace. The Service loses the ` +
    "address once any namespace matches, unless its own does. Correct the selectors, or label " +
    "its namespace."
  );
}

/** Names the selectors that keep a pending Service out of a pool that it would get otherwise. */
function selectorHint(
  { metadata: { labels } }: Service,
  { allocation, refusal, parsed }: ServiceDecision,
  allocator: Allocator,
): string | undefined {
  const isKeptOut = refusal?.reason === "NoPools" || refusal?.reason === "PoolNotAllowed";
  if (allocation !== undefined || !isKeptOut || parsed.kind !== "wanted") return undefined;
  const { request } = parsed;
  const [address] = request.addresses;
  const requested = request.pool ?? (address && allocator.pools.rangeOf(address)?.pool.name);
  const pools = [...allocator.pools.byName.values()].filter(({ name, autoAssign }) =>
    requested === undefined ? autoAssign : name === requested,
  );
  const unmatched = pools.find((pool) => request.tolerates?.(pool));
  if (unmatched !== undefined) {
    return (
      `The namespaceSelectors of pool "${unmatched.name}" match no namespace. ` +
      "Correct them, or label the Service's namespace."
    );
  }
  const other = pools.find(
    (pool) => !matchesAny(pool.serviceAllocation?.serviceSelectors ?? [], labels),
  );
  return other && `The serviceSelectors of pool "${other.name}" don't match the Service's labels.`;
}

/** Appends a sentence to the condition's message. */
function withHint(condition: NewCondition, hint: string | undefined): NewCondition {
  if (hint === undefined) return condition;
  const sentence = condition.message.replace(/\.?$/, ".");
  return { ...condition, message: clipMessage(`${sentence} ${hint}`) };
}

/** The warning for a Service that loses an address. There is none if it asked for the change. */
function lossEvents(
  lost: readonly IpAddress[],
  allocator: Allocator,
  request: KnownRequest | undefined,
): EventBody[] {
  if (request === undefined) return [];
  const { addresses = [], pool } = request;
  for (const address of lost) {
    const owner = allocator.pools.poolOfAll([address])?.name ?? pool;
    const requestsOtherPool = pool !== undefined && pool !== owner;
    const requestsOtherIp = addresses.some(
      ({ family, value }) => family === address.family && value !== address.value,
    );
    if (requestsOtherPool || requestsOtherIp) continue;
    const why = allocator.whyNot(request, address);
    if (why === undefined) continue;
    const message =
      `Removed ${formatIpAddress(address)} from this Service. ` +
      `${why} The condition ${ADDRESS_ASSIGNED} shows what the Service has now.`;
    return [{ type: "Warning", reason: "ClearAssignment", message }];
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

/** Warns if automatic assignment had to take an address that a Service or Node uses. */
function otherUseEvents(
  gained: readonly IpAddress[],
  allocator: Allocator,
  { service = "", addresses: requested = [] }: Partial<KnownRequest> = {},
): EventBody[] {
  return gained.flatMap((address): EventBody[] => {
    const user = allocator.otherUserOf(address, service);
    if (user === undefined || includesAddress(requested, address)) return [];
    const use = user.includes("/")
      ? `Service ${user} has it in spec.externalIPs or from another load balancer`
      : `it's an address of Node ${user}`;
    const message =
      `Assigned ${formatIpAddress(address)} because no other IP is free, but ${use}. ` +
      "Clients can reach the wrong destination. Replace this IP in the pool with an unused one.";
    return [{ type: "Warning", reason: "AddressUsedElsewhere", message }];
  });
}

/** The warning that a request isn't met. It's recorded again only if its reason or text changes. */
function problemEvents(
  service: Service,
  { reason, message }: NewCondition,
  problem: UnmetRequest | undefined,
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
