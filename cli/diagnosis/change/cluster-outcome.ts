/**
 * The outcome of a cluster's state, in two steps: the controller's rules give each Service its IPs,
 * and the speakers' rules then say whether it's served there.
 */

import { isDeepStrictEqual } from "node:util";
import { lostAllocationsOf } from "../../../lib/allocator/allocation.ts";
import type { Allocator } from "../../../lib/allocator/allocator.ts";
import { digestOf } from "../../../lib/allocator/former-addresses.ts";
import type { LeftAllocation } from "../../../lib/allocator/remembered-addresses.ts";
import { recordedFormerOf } from "../../../lib/assignment/assignment-condition.ts";
import { rememberedIn } from "../../../lib/assignment/remembered-status.ts";
import { problemOf, type UnmetRequest } from "../../../lib/assignment/service-plan.ts";
import type { ServiceRequest } from "../../../lib/assignment/service-request.ts";
import { statusAddresses } from "../../../lib/assignment/service-status.ts";
import {
  type AssignmentInput,
  settle,
  type SettledService,
} from "../../../lib/assignment/settle.ts";
import { allocatedFromPoolOf } from "../../../lib/config/annotations.ts";
import type { Config } from "../../../lib/config/config.ts";
import { parseConfig } from "../../../lib/config/parse-config.ts";
import { gainedAddressOf } from "../../../lib/config/service-conditions.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { type CustomResource, keyOf, type Service } from "../../../lib/kube/objects.ts";
import { formatIpAddress, type IpAddress, sameAddresses } from "../../../lib/net/ip-address.ts";
import { nonEmpty } from "../../../lib/non-empty.ts";
import { fieldsOf } from "../../../lib/status/parse-statuses.ts";
import { Outcomes } from "../serving/outcomes.ts";
import { type ClusterView, viewOf } from "../view/cluster-view.ts";

/** The IPs of a Service once the controller has settled. All are canonical text. */
export interface AssignedService {
  /** The Service, with the status that it has then. */
  readonly object: Service;
  readonly parsed: ServiceRequest;
  /** The IPs in its status today. */
  readonly stored: readonly string[];
  /** The IPs that it has lost or left before today, and prefers to those that it has. */
  readonly former: readonly string[];
  readonly addresses: readonly string[];
  /** Those of `addresses` that Herald chooses by itself. A real cluster can choose others. */
  readonly chosen: readonly string[];
  readonly pool: string | undefined;
  /** Why it doesn't get what it requests. Undefined if it does. */
  readonly unmet: Pick<UnmetRequest, "reason" | "message"> | undefined;
  /** For each stored IP that it may not keep: why not, in sentences. */
  readonly whyLost: ReadonlyMap<string, string>;
}

/** What Herald makes of a cluster's state. */
export interface ClusterOutcome {
  /** The Services that want an IP from Herald, by "namespace/name". */
  readonly services: ReadonlyMap<string, AssignedService>;
  /** Whether and how each is served. `serving.view.errors` has the invalid resources. */
  readonly serving: Outcomes;
  readonly allocator: Allocator;
}

/**
 * Computes the outcome of the objects in the view, as if a controller started now. It takes over
 * the IPs in the statuses, also MetalLB's.
 *
 * @param stored Its snapshot needs all Namespaces if a pool selects namespaces by label.
 * @param changed The objects after a change that the running programs then see.
 * @param lbClass Herald's class after that change. It's empty for none.
 */
export function outcomeOf(
  stored: ClusterView,
  changed?: Snapshot,
  lbClass = classOf(stored),
): ClusterOutcome {
  const { config, speakers: running } = stored.cluster.parts;
  const loadBalancerClass = nonEmpty(lbClass);
  const speakers = { ...running, settings: { ...running.settings, loadBalancerClass } };
  const snapshot = changed ?? stored.snapshot;
  const remembered = rememberedIn(stored.snapshot.pools, Date.parse(snapshot.at));
  const { services: settled, allocator } = settle(inputOf(stored.snapshot, config), {
    lbClass: loadBalancerClass,
    at: snapshot.at,
    remembered,
    changed: changed && inputOf(changed, parseConfig(changed, config).config),
  });
  const services = new Map<string, AssignedService>();
  for (const service of snapshot.services) {
    const each = settled.get(keyOf(service));
    if (each === undefined || ["none", "foreign"].includes(each.decision.parsed.kind)) continue;
    services.set(keyOf(service), assignedService(service, each, remembered));
  }
  hideChosenAddresses(services);
  const objects = snapshot.services.map((service) => {
    const { object = service } = settled.get(keyOf(service)) ?? {};
    return isSameForSpeakers(service, object) ? service : object;
  });
  const pools = snapshot.pools.map((pool) => withCounters(pool, allocator));
  const isAsStored = !changed && objects.every((each, at) => each === snapshot.services[at]);
  const view = isAsStored
    ? { ...stored, snapshot: { ...snapshot, pools } }
    : viewOf({ ...snapshot, services: objects, pools }, speakers, changed && stored);
  return { services, serving: new Outcomes(view), allocator };
}

/** Whether the controller changes nothing of the Service that speakers go by. */
function isSameForSpeakers(stored: Service, settled: Service): boolean {
  const partOf = (service: Service): unknown[] => [
    service.status?.loadBalancer?.ingress?.map(({ ip }) => ip).join(),
    allocatedFromPoolOf(service.metadata),
    gainedAddressOf(service),
  ];
  return stored === settled || isDeepStrictEqual(partOf(stored), partOf(settled));
}

/** Herald's loadBalancerClass. It's empty if there is none. */
export function classOf({ cluster }: ClusterView): string {
  return cluster.parts.speakers.settings.loadBalancerClass ?? "";
}

/** The text with `substitute` in the place of each IP that `isHidden` selects. */
export function withoutAddresses(
  text: string,
  isHidden: (address: string) => boolean,
  substitute: string,
): string {
  return text.replaceAll(/[\da-f]*[.:][\da-f.:]*[\da-f](?:::)?/g, (word) =>
    isHidden(word) ? substitute : word,
  );
}

/** A refusal can name an IP that Herald has chosen for another Service. */
function hideChosenAddresses(services: Map<string, AssignedService>): void {
  const all = [...services.values()];
  const known = new Set(all.flatMap(({ stored, parsed }) => [...stored, ...requestedBy(parsed)]));
  const hidden = new Set(all.flatMap(({ chosen }) => chosen)).difference(known);
  const isHidden = (address: string): boolean => hidden.has(address);
  for (const [key, service] of services) {
    const { unmet } = service;
    if (unmet === undefined) continue;
    const message = withoutAddresses(unmet.message, isHidden, "an automatically chosen IP");
    services.set(key, { ...service, unmet: { ...unmet, message } });
  }
}

/** The pool with the counters that the controller writes into its status. */
function withCounters(pool: CustomResource, { pools }: Allocator): CustomResource {
  const counters = (["IPv4", "IPv6"] as const).flatMap((family) => {
    const { inUse, available } = pools.count(pool.metadata.name, family);
    return [
      [`assigned${family}`, Number(inUse)],
      [`available${family}`, Number(available)],
    ];
  });
  return { ...pool, status: { ...fieldsOf(pool.status), ...Object.fromEntries(counters) } };
}

function requestedBy(parsed: ServiceRequest): string[] {
  return parsed.kind === "wanted" ? parsed.request.addresses.map(formatIpAddress) : [];
}

function inputOf(snapshot: Snapshot, { pools }: Config): AssignmentInput {
  return { ...snapshot, pools };
}

/** The IPs that the Service had before its present ones, or before it was created again. */
function formerOf(
  stored: Service,
  parsed: ServiceRequest,
  remembered: readonly LeftAllocation[],
): IpAddress[] {
  const present = statusAddresses(stored);
  const lost = lostAllocationsOf(recordedFormerOf(stored));
  const index = lost.findIndex(({ addresses }) => sameAddresses(addresses, present));
  const older = index < 0 ? lost : lost.slice(0, index);
  const left = remembered.filter(
    ({ service, request }) =>
      service === keyOf(stored) &&
      present.length === 0 &&
      "request" in parsed &&
      request === digestOf(parsed.request),
  );
  return [...older, ...left].flatMap(({ addresses }) => addresses);
}

function assignedService(
  stored: Service,
  { object, decision, whyLost }: SettledService,
  remembered: readonly LeftAllocation[],
): AssignedService {
  const { parsed, allocation } = decision;
  const had = statusAddresses(stored).map(formatIpAddress);
  const former = formerOf(stored, parsed, remembered).map(formatIpAddress);
  const addresses = (allocation?.addresses ?? []).map(formatIpAddress);
  const known = [...had, ...former, ...requestedBy(parsed)];
  return {
    object,
    parsed,
    stored: had,
    former,
    addresses,
    chosen: addresses.filter((address) => !known.includes(address)),
    pool: allocation?.pool,
    unmet: problemOf(decision),
    whyLost,
  };
}
