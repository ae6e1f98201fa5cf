/**
 * Says what a change does, by comparing the outcomes with and without it. The statuses alone would
 * blame the change for whatever is under way, such as a swap or a grace period.
 */

import { compareText } from "../../../lib/compare-text.ts";
import type { Explanation } from "../../../lib/diagnosis/explanation.ts";
import { type CustomResource, keyOf, splitKey } from "../../../lib/kube/objects.ts";
import { familyOf } from "../../../lib/net/ip-address.ts";
import { isOfClass } from "../../../lib/reasons/reasons.ts";
import { listOf } from "../../../lib/wording.ts";
import { lossOf, type Outcomes } from "../serving/outcomes.ts";
import {
  addressEffect,
  type ComparedOutcomes,
  heldBy,
  type ServiceEffect,
} from "./address-effects.ts";
import { type AssignedService, classOf, withoutAddresses } from "./cluster-outcome.ts";
import { bySeverity, type Effect } from "./effect.ts";
import { newProblems } from "./new-problems.ts";
import { resourceEffects, UNKNOWN_NAME } from "./resource-effects.ts";

/** The outcomes of a change, and what else their comparison needs. */
export interface Comparison extends ComparedOutcomes {
  /** The Services ("namespace/name") that the change deletes by name. */
  readonly deleted: ReadonlySet<string>;
  /** The new Services that take the place of a deleted one. */
  readonly renamed: ReadonlyMap<string, readonly string[]>;
  readonly serviceCidrs: readonly CustomResource[];
}

const MODES = { layer2: "in layer 2 mode", bgp: "over BGP" } as const;

/** All effects of the change, the errors first. */
export function compareOutcomes(comparison: Comparison): Effect[] {
  const { before, after, deleted } = comparison;
  const ofResources = resourceEffects(before.serving.view, after.serving.view);
  const hasUnknownName = ofResources.some(({ reason }) => reason === UNKNOWN_NAME);
  const existing = new Set(after.serving.view.snapshot.services.map(keyOf));
  const keys = new Set([...before.services.keys(), ...after.services.keys()]);
  const ofServices = [...keys].sort(compareText).flatMap((key) => {
    const [former, next] = [before.services.get(key), after.services.get(key)];
    const isAskedFor = existing.has(key) || deleted.has(key);
    const effects =
      next === undefined
        ? [
            renameEffect(key, comparison) ??
              classEffect(key, comparison) ??
              releaseEffect(former, isAskedFor),
          ]
        : [
            classEffect(key, comparison) ??
              addressEffect({ before: former, after: next }, comparison),
            trafficEffect(next, comparison) ?? modeEffect(key, comparison, hasUnknownName),
          ];
    const subject = { kind: "Service", ...splitKey(key) };
    return effects.flatMap((effect) => (effect === undefined ? [] : { ...effect, subject }));
  });
  const told = new Set(
    ofServices.map(({ subject, reason }) => `${keyOf({ metadata: subject })} ${reason}`),
  );
  const ofChecks = newProblems(before, after, comparison.serviceCidrs).filter(
    ({ subject, reason }) => !told.has(`${keyOf({ metadata: subject })} ${reason}`),
  );
  return bySeverity([...ofResources, ...ofServices, ...ofChecks]);
}

/**
 * The effect on a renamed Service whose IP no successor requests. Tools create the new Service
 * before they prune the old one, so it never gets that IP by chance.
 */
function renameEffect(
  key: string,
  { before, after, renamed }: Comparison,
): ServiceEffect | undefined {
  const successors = renamed.get(key);
  if (successors === undefined) return undefined;
  const kept = successors
    .flatMap((each) => after.services.get(each) ?? [])
    .flatMap(({ addresses, chosen }) => addresses.filter((each) => !chosen.includes(each)));
  const lost = listOf(heldBy(before.services.get(key)).filter((each) => !kept.includes(each)));
  if (lost === "") return undefined;
  return {
    severity: "error",
    reason: "ChangesAddress",
    message: `Would be replaced by ${listOf(successors)}, which wouldn't get ${lost}.`,
    nextStep: `To keep ${lost}, request it with the annotation metallb.io/loadBalancerIPs.`,
  };
}

/** The effect on a Service that loses an IP, because Herald gets another class. */
function classEffect(key: string, { before, after }: Comparison): ServiceEffect | undefined {
  const { view } = after.serving;
  if (classOf(before.serving.view) === classOf(view)) return undefined;
  const [former, next] = [before.services.get(key), after.services.get(key)];
  const effect = {
    severity: "error",
    nextStep: "Check the Helm value loadBalancerClass.",
  } as const;
  if (next === undefined) {
    const held = listOf(heldBy(former));
    const stays = view.snapshot.services.some(
      (each) => keyOf(each) === key && each.spec.type === "LoadBalancer",
    );
    const message = `Would no longer be announced at ${held}, as Herald's class would change.`;
    return held !== "" && stays
      ? { ...effect, reason: "OtherLoadBalancerClass", message }
      : undefined;
  }
  const lost = listOf(next.stored.filter((each) => !next.addresses.includes(each)));
  const message = `Would lose ${lost} of another load balancer, as Herald would take it over.`;
  return former === undefined && lost !== ""
    ? { ...effect, reason: "LosesAddress", message }
    : undefined;
}

/** The effect on a Service that is gone, or no longer wants an IP from Herald. */
function releaseEffect(
  service: AssignedService | undefined,
  isAskedFor: boolean,
): ServiceEffect | undefined {
  const held = listOf(heldBy(service));
  if (held === "") return undefined;
  if (isAskedFor) {
    const message = `Would release ${held}, as the change asks.`;
    return { severity: "note", reason: "ReleasesAddress", message, nextStep: "" };
  }
  return {
    severity: "error",
    reason: "LosesAddress",
    message: `Would lose ${held}, because the Service is deleted with its namespace.`,
    nextStep: "If you intend that, delete the Service too.",
  };
}

/** The effect on a Service with an IP that isn't served after the change. */
function trafficEffect(
  service: AssignedService,
  comparison: Comparison,
): ServiceEffect | undefined {
  const { before, after } = comparison;
  const key = keyOf(service.object);
  const loss =
    lossOf(key, before.serving, after.serving) ??
    lossOfLastValidVersion(key, before.serving, after.serving);
  if (loss !== undefined) {
    const { message, nextStep } = withoutGuesses(loss, service);
    const what = "Would no longer be announced.";
    return {
      severity: "error",
      reason: "NoLongerAnnounced",
      message: `${what} ${message}`,
      nextStep,
    };
  }
  return unannouncedEffect(service, comparison);
}

/**
 * The effect on an IP that isn't announced, and that replaces none that was. It's an error if
 * `doctor` would have a new one, by its reason, that follows from the objects, or if the IP is
 * served now under the Service's former name.
 */
function unannouncedEffect(
  service: AssignedService,
  { before, after, renamed }: Comparison,
): ServiceEffect | undefined {
  const key = keyOf(service.object);
  const { unserved } = after.serving.of(key);
  const had = (before.services.get(key)?.addresses ?? []).map(familyOf);
  const gained = unserved.find((each) => !had.includes(familyOf(each)));
  const failure = after.serving.failureOf(key, gained);
  if (failure === undefined) return undefined;
  const isOld = before.serving
    .of(key)
    .unserved.some((each) => before.serving.failureOf(key, each)?.reason === failure.reason);
  // A cluster without speakers only assigns IPs.
  const hasSpeakers = after.serving.view.cluster.parts.speakers.all.size > 0;
  const wasServed = renamed.keys().some((former) => {
    const { layer2, bgp } = before.serving.of(former);
    return [...layer2, ...bgp].some((each) => each === gained && !service.chosen.includes(each));
  });
  const isError =
    wasServed || (hasSpeakers && !isOld && !isOfClass(failure.reason, "notInManifests"));
  if (gained === undefined && !isError) return undefined;
  const { message, nextStep } = withoutGuesses(failure, service);
  const what =
    gained === undefined
      ? "Would stay unannounced, for a new reason."
      : "Wouldn't be announced at its new IP.";
  const severity = isError ? "error" : "warning";
  return { severity, reason: "NotAnnounced", message: `${what} ${message}`, nextStep };
}

/**
 * The loss of a Service that only its statuses show as announced. Speakers keep using the last
 * valid version of a resource until a change repairs or deletes that resource.
 */
function lossOfLastValidVersion(
  key: string,
  before: Outcomes,
  after: Outcomes,
): Explanation | undefined {
  if (before.view.errors.length === 0 || after.view.errors.length > 0) return undefined;
  const entry = before.view.services.get(key);
  if (entry?.serving.any !== true) return undefined;
  const isAnnounced = entry.leader !== undefined || entry.sent.length > 0;
  const { layer2, bgp } = after.of(key);
  return isAnnounced && layer2.length + bgp.length === 0 ? after.failureOf(key) : undefined;
}

/**
 * The effect on a Service that is left with one mode. That's how you move from one mode to the
 * other, so it's an error only if the change also names a pool or a peer that doesn't exist.
 */
function modeEffect(
  key: string,
  { before, after }: Comparison,
  hasUnknownName: boolean,
): ServiceEffect | undefined {
  const next = after.serving.of(key);
  const served = [...next.layer2, ...next.bgp];
  const lost = (["layer2", "bgp"] as const).find((mode) =>
    served
      .filter((address) => !next[mode].includes(address))
      .some((address) => before.serving.of(key)[mode].map(familyOf).includes(familyOf(address))),
  );
  if (lost === undefined) return undefined;
  const other = lost === "bgp" ? MODES.layer2 : MODES.bgp;
  return {
    severity: hasUnknownName ? "error" : "warning",
    reason: "LosesMode",
    message: `Would no longer be announced ${MODES[lost]}, but only ${other}.`,
    nextStep: "Check that all of its clients can reach it that way.",
  };
}

/** The explanation without what a real cluster can choose differently: free IPs, and leaders. */
export function withoutGuesses(failure: Explanation, { chosen }: AssignedService): Explanation {
  const { reason } = failure;
  const mask = (text: string): string =>
    withoutAddresses(text, (address) => chosen.includes(address), "its new IP");
  const message =
    reason === "NoPodOnLeader"
      ? "Its externalTrafficPolicy is Local, but its traffic goes to a node without a ready pod."
      : mask(failure.message);
  // A command is about the live cluster, so it's left out, and with it the step that introduces it.
  return { reason, message, nextStep: failure.command === undefined ? mask(failure.nextStep) : "" };
}
