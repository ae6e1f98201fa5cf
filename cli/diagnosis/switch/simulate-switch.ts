/**
 * Predicts a switch from MetalLB. Herald's own rules run on the objects that MetalLB has left, and
 * the result is compared with the IPs in the statuses.
 */
import { compareText } from "../../../lib/compare-text.ts";
import { ANNOTATION_PREFIX } from "../../../lib/config/annotations.ts";
import type { Explanation } from "../../../lib/diagnosis/explanation.ts";
import { keyOf, namespacedNameOf } from "../../../lib/kube/objects.ts";
import { shell } from "../../../lib/shell-command.ts";
import { leaderStatus, routeStatus } from "../../../lib/status/parse-statuses.ts";
import { listOf } from "../../../lib/wording.ts";
import { describeAddresses, type ServiceEffect } from "../change/address-effects.ts";
import type { AssignedService } from "../change/cluster-outcome.ts";
import { withoutGuesses } from "../change/compare-outcomes.ts";
import { bySeverity, type Effect } from "../change/effect.ts";
import { lossOf, Outcomes } from "../serving/outcomes.ts";
import { viewWithSpeakers } from "../view/cluster-view.ts";
import { hostPortEffects } from "./host-ports.ts";
import { ignoredRequests, isBefore, type MetalLbRelease, SINCE } from "./metallb-release.ts";
import { missingPrerequisites } from "./prerequisites.ts";
import {
  type Procedure,
  procedureFor,
  procedureSteps,
  releaseNameEffects,
  type SwitchInput,
} from "./procedure.ts";
import { invalidResources, unsupportedResources } from "./refused-resources.ts";
import { routingDifferences, stateAfterSteps } from "./routing-differences.ts";
import { aboutService, addressLossOf, holdersOf, lostBy, outcomeWith } from "./stored-addresses.ts";

/** What a switch would do. */
export interface SwitchPrediction {
  readonly effects: readonly Effect[];
  readonly procedure: Procedure;
  /** How many Services have an IP from MetalLB, and how many of them keep all of theirs. */
  readonly services: { readonly withAddress: number; readonly keepAddress: number };
}

/** What the effect on one Service depends on. */
interface Context {
  readonly metalLb: MetalLbRelease;
  /** Herald's rules with today's IPs. That's what MetalLB serves if it uses these resources. */
  readonly before: () => Outcomes;
  readonly after: Outcomes;
  readonly holders: ReadonlyMap<string, readonly AssignedService[]>;
  /** Whether MetalLB can be announcing the Service, although the resources don't say so. */
  readonly mayBeAnnounced: (key: string) => boolean;
}

/** Predicts the switch. The snapshot needs all Namespaces if a pool selects some by label. */
export function simulateSwitch(input: SwitchInput): SwitchPrediction {
  const { snapshot, metalLb } = input;
  const state = stateAfterSteps(input);
  const outcome = outcomeWith(state.snapshot, state.speakers);
  const { view } = outcome.serving;
  const services = [...outcome.services]
    .sort(([a], [b]) => compareText(a, b))
    .map(([, service]) => service);
  const statuses = [snapshot.l2Statuses.map(leaderStatus), snapshot.bgpStatuses.map(routeStatus)];
  const announced = new Set(statuses.flat().map(({ service }) => service));
  const invalid = invalidResources(view, "Herald wouldn't use this as it is.");
  // MetalLB keeps its last configuration while it refuses any resource.
  const isStale = invalid.length > 0 || unsupportedResources(view, metalLb).length > 0;
  let before: Outcomes | undefined;
  const context: Context = {
    metalLb,
    before: () => (before ??= new Outcomes(viewWithSpeakers(state.snapshot, state.speakers))),
    after: outcome.serving,
    holders: holdersOf(services),
    mayBeAnnounced: (key) => isStale || announced.has(key),
  };
  const procedure = procedureFor(input);
  const withAddress = services.filter(({ stored }) => stored.length > 0);
  return {
    effects: bySeverity([
      ...missingPrerequisites(input),
      ...invalid,
      ...services.flatMap((each) =>
        aboutService(each, [addressEffect(each, context), trafficEffect(each, context)]),
      ),
      ...releaseNameEffects(input),
      ...hostPortEffects(input, procedure),
      ...procedureSteps(input, procedure),
      ...routingDifferences(input, outcome.serving),
    ]),
    procedure,
    services: {
      withAddress: withAddress.length,
      keepAddress: withAddress.filter((each) => lostBy(each).length === 0).length,
    },
  };
}

function addressEffect(service: AssignedService, context: Context): ServiceEffect | undefined {
  const { stored, addresses, unmet } = service;
  if (lostBy(service).length > 0) {
    const advice = annotationAdvice(service, context) ?? poolAdvice(service, context);
    const loss = addressLossOf(service);
    return { ...loss, ...advice, message: `${loss.message} ${advice.message}`.trim() };
  }
  const advice = unmet && stored.length > 0 ? annotationAdvice(service, context) : undefined;
  if (unmet !== undefined && advice !== undefined) {
    const what = `Would keep ${listOf(stored)} only until Herald can meet its request.`;
    const message = `${what} ${unmet.message} ${advice.message}`;
    return { ...advice, severity: "warning", reason: "RequestRefused", message };
  }
  const gained = addresses.filter((address) => !stored.includes(address));
  if (gained.length === 0) return undefined;
  const what = `Would have ${describeAddresses(service)}.`;
  const sharers = gained
    .flatMap((address) => context.holders.get(address)?.filter(keeps(address)) ?? [])
    .map(({ object }) => keyOf(object));
  if (sharers.length === 0) {
    return { severity: "note", reason: "GetsAddress", message: what, nextStep: "" };
  }
  return {
    severity: "warning",
    reason: "SharesAddress",
    message:
      `${what} It would share that with ${listOf([...new Set(sharers)])}, ` +
      "and could draw the VIP to another node.",
    nextStep: "If you don't want that, delete this Service, or give it an IP of its own.",
  };
}

function keeps(address: string): (service: AssignedService) => boolean {
  return ({ addresses }) => addresses.includes(address);
}

type Advice = Omit<Explanation, "reason">;

/** Advice if the Service, or one with the same IP, has a request that only Herald reads. */
function annotationAdvice(
  service: AssignedService,
  { metalLb, holders }: Context,
): Advice | undefined {
  const related = [service, ...service.stored.flatMap((address) => holders.get(address) ?? [])];
  const cause = related.find(({ object }) => ignoredRequests(metalLb, object).length > 0)?.object;
  if (cause === undefined) return undefined;
  const keys = ignoredRequests(metalLb, cause).map((each) => ANNOTATION_PREFIX + each);
  const { namespace, name } = namespacedNameOf(cause.metadata);
  return {
    message: `MetalLB ${metalLb.version} ignores ${listOf(keys)} of ${namespace}/${name}.`,
    nextStep: "To keep things as they are, remove that, also from the Service's manifest.",
    command: shell`kubectl annotate service ${name} --namespace ${namespace}
      ${keys.map((key) => `${key}-`)}`,
  };
}

function poolAdvice(service: AssignedService, { metalLb, after }: Context): Advice {
  const message = isBefore(metalLb, SINCE.appliesEveryPoolEdit)
    ? `MetalLB ${metalLb.version} ignores an edit of the pools that would cost a Service its IP.`
    : "";
  return {
    message,
    nextStep: `Let the pools and the Service's request allow ${listOf(lostBy(service))} again.`,
    command: shell`kubectl get ipaddresspools.metallb.io
      --namespace ${after.view.snapshot.namespace}`,
  };
}

function trafficEffect(service: AssignedService, context: Context): ServiceEffect | undefined {
  const { before, after, mayBeAnnounced } = context;
  const key = keyOf(service.object);
  if (after.of(key).unserved.length === 0) return undefined;
  const loss = lossOf(key, before(), after);
  const kept = after.of(key).unserved.find((address) => service.stored.includes(address));
  const failure = loss ?? (kept === undefined ? undefined : after.failureOf(key, kept));
  if (failure === undefined || ["NoPods", "NoReadyEndpoint"].includes(failure.reason)) {
    return undefined;
  }
  const { message, nextStep } = withoutGuesses(failure, service);
  const isPartlyServed = after.of(key).unserved.length < after.of(key).addresses.length;
  if (loss !== undefined || (mayBeAnnounced(key) && !isPartlyServed)) {
    const what = `Would no longer be announced. ${message}`;
    return { severity: "error", reason: "NoLongerAnnounced", message: what, nextStep };
  }
  const what = `Wouldn't be announced, and nothing shows that MetalLB announces it. ${message}`;
  return { severity: "warning", reason: "NotAnnounced", message: what, nextStep };
}
