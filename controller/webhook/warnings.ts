/** Warnings about a resource that is valid, but probably doesn't do what its author means. */
import { hostBitsWarnings } from "../../lib/config/ip-address-pool.ts";
import { unknownNamesIn } from "../../lib/config/unknown-names.ts";
import {
  bgpPeers,
  type CustomResource,
  ipAddressPools,
  type ResourceType,
} from "../../lib/kube/objects.ts";
import { clusterNetworkOf } from "../../lib/placement/cluster-networks.ts";
import { sleep, systemClock } from "../../lib/runtime/clock.ts";
import { fieldsOf } from "../../lib/status/parse-statuses.ts";
import { mistakeIn, quoteMistyped } from "../../lib/typing-mistakes.ts";
import type { ExistingObjects } from "./existing-objects.ts";

/** What the warnings about an object can depend on. */
export interface WarningContext {
  readonly existing: ExistingObjects;
  readonly isDryRun: boolean;
}

/**
 * Timeout of the lists that only a warning needs (milliseconds). Node lists are large, so with less
 * time, large clusters get no warning. It must stay well below the 10 seconds after which the API
 * server gives up on the webhook.
 */
const WARNING_WITHIN_MS = 2_000;

/** Warns of an overlap with the pod or Service CIDRs, of host bits, and of mistyped namespaces. */
export async function poolWarnings(
  pool: CustomResource,
  { existing }: WarningContext,
): Promise<readonly string[]> {
  const lists = Promise.all([existing.nodes(), existing.serviceCidrs()]);
  const [nodes, serviceCidrs] = (await unlessSlowOrFailing(lists)) ?? [[], []];
  const overlap = clusterNetworkOf(pool, { nodes, serviceCidrs });
  const { namespaces } = fieldsOf(fieldsOf(pool.spec)["serviceAllocation"]);
  return [
    ...[...(overlap === undefined ? [] : [overlap]), ...hostBitsWarnings(pool)].map(
      ({ message, nextStep }) => `${message} ${nextStep}`,
    ),
    ...mistypedNames("spec.serviceAllocation.namespaces", namespaces),
  ];
}

/** Warns of pools that don't exist, and of mistyped interfaces. */
export async function l2AdvertisementWarnings(
  advertisement: CustomResource,
  context: WarningContext,
): Promise<readonly string[]> {
  return [
    ...(await missingObjects(advertisement, "ipAddressPools", ipAddressPools, context)),
    ...mistypedNames("spec.interfaces", fieldsOf(advertisement.spec)["interfaces"]),
  ];
}

/** Warns of pools and peers that don't exist. */
export async function bgpAdvertisementWarnings(
  advertisement: CustomResource,
  context: WarningContext,
): Promise<readonly string[]> {
  const warnings = await Promise.all([
    missingObjects(advertisement, "ipAddressPools", ipAddressPools, context),
    missingObjects(advertisement, "peers", bgpPeers, context),
  ]);
  return warnings.flat();
}

/** Warns of a field that has no effect. */
export async function peerWarnings({ spec }: CustomResource): Promise<readonly string[]> {
  const deprecated = fieldsOf(spec)["disableMP"] === true;
  return deprecated ? ["spec.disableMP is deprecated and has no effect. Remove it."] : [];
}

/** A warning for each name in a list of the spec that no stored object of this type has. */
async function missingObjects(
  object: CustomResource,
  field: string,
  type: ResourceType<CustomResource>,
  { existing, isDryRun }: WarningContext,
): Promise<string[]> {
  const names = namesIn(fieldsOf(object.spec)[field]);
  // A dry run stores nothing, so the objects in the rest of its file would seem to be missing.
  if (isDryRun || names.length === 0) return [];
  const objects = await unlessSlowOrFailing(existing.list(type));
  if (objects === undefined) return [];
  const stored = new Set(objects.map(({ metadata }) => metadata.name));
  return unknownNamesIn(object, field, objects).map((name) => {
    const advice = stored.has(name.toLowerCase())
      ? "Write the name in lowercase."
      : "Correct the name if it's misspelled.";
    return `spec.${field}: ${type.kind} ${quoteMistyped(name)} doesn't exist yet. ${advice}`;
  });
}

/** A warning for each name with a typing mistake, in a list whose names Herald can't look up. */
function mistypedNames(path: string, list: unknown): string[] {
  return namesIn(list)
    .filter((name) => mistakeIn(name) !== undefined)
    .map((name) => `${path}: ${quoteMistyped(name)} probably matches nothing. Correct the name.`);
}

function namesIn(list: unknown): string[] {
  return Array.isArray(list) ? list.filter((name) => typeof name === "string") : [];
}

/** The result of a request, or undefined. A warning isn't worth failing the review. */
async function unlessSlowOrFailing<T>(request: Promise<T>): Promise<T | undefined> {
  const abort = new AbortController();
  const late = sleep(systemClock, WARNING_WITHIN_MS, abort.signal).then(() => undefined);
  const result = await Promise.race([request.catch(() => undefined), late]);
  abort.abort();
  return result;
}
