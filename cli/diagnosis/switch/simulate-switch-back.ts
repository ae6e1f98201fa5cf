/**
 * Predicts the way back to MetalLB, for the known cases in which Herald accepts more than MetalLB
 * does. It needs no running pod of Herald.
 */
import { compareText } from "../../../lib/compare-text.ts";
import { ANNOTATION_PREFIX, LEGACY_ANNOTATION_PREFIX } from "../../../lib/config/annotations.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { keyOf, namespacedNameOf, type Service } from "../../../lib/kube/objects.ts";
import { shell } from "../../../lib/shell-command.ts";
import { controllerSettingsOf } from "../../../lib/status/controller-settings.ts";
import { heraldPodsOf, isReady, speakerSummaryOf } from "../../../lib/status/herald-pods.ts";
import { fieldsOf, textOf } from "../../../lib/status/parse-statuses.ts";
import { speakerStatusOf } from "../../../lib/status/speaker-status.ts";
import { listOf } from "../../../lib/wording.ts";
import type { ServiceEffect } from "../change/address-effects.ts";
import type { AssignedService } from "../change/cluster-outcome.ts";
import { bySeverity, type Effect } from "../change/effect.ts";
import type { AssumedSpeakers } from "../view/cluster-view.ts";
import { exclusionEffects } from "./excluded-nodes.ts";
import { losesGracefulRestart } from "./graceful-restart.ts";
import { ignoredFields } from "./ignored-fields.ts";
import { nodesWith, settingsOf } from "./installation.ts";
import { ignoredRequests, type MetalLbRelease } from "./metallb-release.ts";
import { invalidResources, unsupportedResources } from "./refused-resources.ts";
import { aboutService, addressLossOf, holdersOf, lostBy, outcomeWith } from "./stored-addresses.ts";

const REFUSES_ALL = "MetalLB would refuse the whole configuration, and announce nothing.";

/** Predicts the way back. The snapshot needs all Namespaces if a pool selects some by label. */
export function simulateSwitchBack(snapshot: Snapshot, release: MetalLbRelease): Effect[] {
  const asRead = snapshot.services.map((service) => withoutIgnoredRequests(service, release));
  const outcome = outcomeWith({ ...snapshot, services: asRead }, speakersOf(snapshot));
  const { view } = outcome.serving;
  const holders = holdersOf([...outcome.services.values()]);
  const ofServices = snapshot.services
    .toSorted((a, b) => compareText(keyOf(a), keyOf(b)))
    .flatMap((object) => {
      const service = outcome.services.get(keyOf(object));
      if (service === undefined) return [];
      const loss =
        addressEffect(service) ?? partialRequestLoss(service) ?? sharingLoss(service, holders);
      return aboutService(service, [loss, annotationEffect(object, release)]);
    });
  const invalid = invalidResources(view, REFUSES_ALL);
  return bySeverity([
    ...(invalid.length > 0 ? invalid : reportedErrors(snapshot)),
    ...unsupportedResources(view, release),
    ...ignoredFields(snapshot, release),
    ...exclusionEffects(outcome.serving, release),
    ...losesGracefulRestart(view),
    ...ofServices,
  ]);
}

/** Herald's speakers, from their reports, or from their flags if they have never started. */
function speakersOf(snapshot: Snapshot): AssumedSpeakers {
  const { pods, speakerStatuses, configurationStates } = snapshot;
  const controller = controllerSettingsOf(configurationStates);
  const reported = speakerSummaryOf(snapshot, controller).settings;
  // Without a report, the summary assumes that the speakers ignore the label.
  const isReported = speakerStatuses.some((each) => speakerStatusOf(each).settings !== undefined);
  const flags = settingsOf(heraldPodsOf(pods));
  return {
    nodes: nodesWith(heraldPodsOf(pods, "speaker"), snapshot),
    settings: {
      loadBalancerClass: flags.loadBalancerClass ?? reported.loadBalancerClass,
      ignoreExcludeLb: flags.ignoreExcludeLb || (isReported && reported.ignoreExcludeLb),
    },
  };
}

/** An error that only Herald's programs can see, such as a missing Secret with a BGP password. */
function reportedErrors({ namespace, configurationStates, pods }: Snapshot): Effect[] {
  const state = configurationStates.find(({ status }) => fieldsOf(status)["result"] === "Invalid");
  if (state === undefined) return [];
  const isCurrent = heraldPodsOf(pods).some(isReady);
  const summary = textOf(fieldsOf(state.status)["errorSummary"]).replace(/\.$/, "");
  return [
    {
      severity: isCurrent ? "error" : "warning",
      subject: { kind: "ConfigurationState", namespace, name: state.metadata.name },
      reason: "Invalid",
      message: `${summary}. ${REFUSES_ALL}`,
      nextStep: isCurrent ? "Correct it first." : "Herald is down, so check whether it's still so.",
    },
  ];
}

function withoutIgnoredRequests(service: Service, release: MetalLbRelease): Service {
  const ignored = ignoredRequests(release, service).map((name) => ANNOTATION_PREFIX + name);
  if (ignored.length === 0) return service;
  const kept = Object.entries(service.metadata.annotations ?? {}).filter(
    ([key]) => !ignored.includes(key),
  );
  return { ...service, metadata: { ...service.metadata, annotations: Object.fromEntries(kept) } };
}

function addressEffect(service: AssignedService): ServiceEffect | undefined {
  const { stored, parsed, unmet, pool } = service;
  if (lostBy(service).length > 0) {
    return {
      ...addressLossOf(service),
      nextStep: "Correct the pools or the annotations first.",
    };
  }
  if (stored.length === 0 || unmet === undefined || parsed.kind !== "wanted") return undefined;
  const { request } = parsed;
  if (request.addresses.length === 0 && (request.pool ?? pool) === pool) return undefined;
  return {
    severity: "error",
    reason: "RequestRefused",
    message: `Would lose ${listOf(stored)}, because its request can't be met. ${unmet.message}`,
    nextStep: "Correct the request, or remove it.",
  };
}

/** MetalLB refuses a request that lacks a family of the Service. Herald adds the other IP. */
function partialRequestLoss({ parsed, stored }: AssignedService): ServiceEffect | undefined {
  if (parsed.kind !== "wanted" || stored.length === 0) return undefined;
  const { addresses, families } = parsed.request;
  if (addresses.length !== 1 || families.length !== 2) return undefined;
  const both =
    stored.length === 2
      ? `Request both, with the annotation metallb.io/loadBalancerIPs: ${stored.join()}.`
      : "Set its ipFamilyPolicy to SingleStack, or request an IP of each family.";
  return {
    severity: "error",
    reason: "LosesAddress",
    message:
      `Can lose ${listOf(stored)}, and stay without any IP. The Service is dual-stack, but ` +
      "requests only one IP, which MetalLB refuses even with PreferDualStack.",
    nextStep: `${both} Don't set spec.loadBalancerIP together with that annotation.`,
  };
}

/** MetalLB lets Services with the policy Local share an IP only if they select the same pods. */
function sharingLoss(
  service: AssignedService,
  holders: ReadonlyMap<string, readonly AssignedService[]>,
): ServiceEffect | undefined {
  const backendOf = ({ parsed }: AssignedService): string =>
    "request" in parsed ? (parsed.request.sharing?.backend ?? "") : "";
  const rival = service.stored
    .flatMap((address) => holders.get(address) ?? [])
    .find((other) => backendOf(other) !== backendOf(service));
  if (rival === undefined) return undefined;
  const shared = service.stored.filter((address) => rival.stored.includes(address));
  return {
    severity: "error",
    reason: "CannotShare",
    message:
      `This Service or ${keyOf(rival.object)} would lose ${listOf(shared)}. With the policy ` +
      "Local, MetalLB lets Services share an IP only if all have it, and the same selector.",
    nextStep:
      "Move one of them to another IP, or give all the policy Cluster, " +
      "which hides the clients' IP addresses.",
  };
}

function annotationEffect(service: Service, release: MetalLbRelease): ServiceEffect | undefined {
  const ignored = ignoredRequests(release, service);
  if (ignored.length === 0) return undefined;
  const { namespace, name } = namespacedNameOf(service.metadata);
  const { annotations = {} } = service.metadata;
  const copies = ignored.map(
    (each) => `${LEGACY_ANNOTATION_PREFIX}${each}=${annotations[ANNOTATION_PREFIX + each]}`,
  );
  const keys = listOf(ignored.map((each) => ANNOTATION_PREFIX + each));
  return {
    severity: "warning",
    reason: "IgnoredAnnotation",
    message: `MetalLB ${release.version} ignores ${keys}, so the Service can get another IP.`,
    nextStep: `Add a copy with the prefix ${LEGACY_ANNOTATION_PREFIX}, also in its manifest.`,
    command: shell`kubectl annotate service ${name} --namespace ${namespace} --overwrite ${copies}`,
  };
}
