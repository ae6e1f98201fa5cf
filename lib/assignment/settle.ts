/**
 * Computes which addresses each Service has once the controller has nothing left to do. It makes
 * the controller's decisions in rounds, without an API server and without waiting. Pure.
 */

import { isSameUse } from "../allocator/allocation.ts";
import { Allocator } from "../allocator/allocator.ts";
import type { LeftAllocation } from "../allocator/remembered-addresses.ts";
import type { Pool } from "../config/config.ts";
import {
  type CustomResource,
  keyOf,
  type Namespace,
  type Node,
  type Service,
} from "../kube/objects.ts";
import { formatIpAddress, includesAddress, sameAddresses } from "../net/ip-address.ts";
import { Assigner } from "./assigner.ts";
import { addressesOfNode, avoidConflicts } from "./other-hosts.ts";
import { poolsWithoutNamespace } from "./pool-access.ts";
import { planService, type ServiceDecision } from "./service-plan.ts";
import type { ServiceRequest } from "./service-request.ts";
import { statusAddresses, withStatusPatch } from "./service-status.ts";

/**
 * The rounds that any Service needs at most: to lose an address, to get one, and to have it
 * checked. Each Service that waits for the address of another one can add a round.
 */
const BASE_ROUNDS = 8;

/** The objects that the controller reads. */
export interface AssignmentInput {
  readonly pools: ReadonlyMap<string, Pool>;
  readonly services: readonly Service[];
  /** Needed only if a pool has namespace selectors. */
  readonly namespaces: readonly Namespace[];
  readonly nodes: readonly Node[];
  readonly speakerStatuses: readonly CustomResource[];
}

/** What the addresses depend on, apart from the objects. */
export interface SettleOptions {
  readonly lbClass: string | undefined;
  /** The time, in RFC 3339 with whole seconds. */
  readonly at: string;
  /** What the statuses of the stored pools remember of deleted Services, the oldest first. */
  readonly remembered?: readonly LeftAllocation[];
  /** The objects after a change that the running controller sees, with their stored statuses. */
  readonly changed?: AssignmentInput | undefined;
}

/** A Service once the controller has settled. */
export interface SettledService {
  /** The Service, with the status that the controller has written. */
  readonly object: Service;
  /** The last decision about it. */
  readonly decision: ServiceDecision;
  /** For each address that it had and that it may not keep: why not, in sentences. */
  readonly whyLost: ReadonlyMap<string, string>;
}

/** The result of `settle`. */
export interface Settlement {
  /** All Services of any type and class, by "namespace/name". */
  readonly services: ReadonlyMap<string, SettledService>;
  /** The allocator in its final state, to ask it questions. */
  readonly allocator: Allocator;
}

/**
 * Lets a controller start with the stored objects, see the change if there is one, and work until
 * all grace periods have ended. Addresses that it chooses by itself can differ in a real cluster,
 * where they depend on the order of events.
 */
export function settle(stored: AssignmentInput, options: SettleOptions): Settlement {
  const run = new ControllerRun(stored, options);
  if (options.changed !== undefined) run.change(options.changed);
  return run.finish();
}

class ControllerRun {
  readonly #allocator = new Allocator();
  readonly #assigner: Assigner;
  readonly #at: string;
  #services = new Map<string, Service>();
  #namespaces = new Map<string, Namespace>();
  #poolsWithoutNamespace = new Set<string>();
  readonly #requests = new Map<string, ServiceRequest>();
  readonly #decisions = new Map<string, ServiceDecision>();
  readonly #whyLost = new Map<string, Map<string, string>>();
  /** The Services whose decision isn't in their status yet. */
  readonly #unwritten = new Set<string>();
  /** The Services whose addresses have changed in this round, in the allocator or in the status. */
  readonly #moved = new Set<string>();

  constructor(stored: AssignmentInput, { lbClass, at, remembered = [] }: SettleOptions) {
    this.#at = at;
    this.#assigner = new Assigner({
      allocator: this.#allocator,
      lbClass,
      services: { get: (key) => this.#services.get(key), list: () => [...this.#services.values()] },
      namespaceLabels: (name) => this.#namespaces.get(name)?.metadata.labels,
      poolsWithoutNamespace: () => this.#poolsWithoutNamespace,
      isChecked: () => true,
      isOutdated: () => false,
      requests: this.#requests,
    });
    for (const report of stored.speakerStatuses) avoidConflicts(this.#allocator, report);
    this.#load(stored);
    this.#assigner.adoptAll();
    this.#assigner.adoptRecords(remembered);
  }

  change(changed: AssignmentInput): void {
    const former = this.#services;
    this.#load(changed);
    for (const [key, service] of former) {
      this.#assigner.rememberIfLeaving(service, this.#services.get(key), Date.parse(this.#at));
      if (!this.#services.has(key)) this.#allocator.release(key);
    }
    const isKnown = (service: Service): boolean =>
      service === former.get(keyOf(service)) && this.#allocator.allocations.has(keyOf(service));
    this.#assigner.adoptAll(changed.services.filter((service) => !isKnown(service)));
  }

  finish(): Settlement {
    let keys = [...this.#services.keys()];
    for (const isInGracePeriod of [true, false]) {
      for (let round = 0; round < BASE_ROUNDS + this.#services.size; round++) {
        this.#moved.clear();
        this.#decide(keys, isInGracePeriod);
        this.#write();
        keys = [...this.#decisions.values()]
          .filter((each) => each.isWaiting || each.grace || this.#moved.has(each.service))
          .map(({ service }) => service);
        if (this.#moved.size === 0) break;
      }
    }
    const services = new Map<string, SettledService>();
    for (const [key, object] of this.#services) {
      const decision = this.#decisions.get(key);
      const whyLost = this.#whyLost.get(key) ?? new Map();
      if (decision !== undefined) services.set(key, { object, decision, whyLost });
    }
    return { services, allocator: this.#allocator };
  }

  #load({ pools, services, namespaces, nodes, speakerStatuses }: AssignmentInput): void {
    this.#requests.clear();
    this.#services = new Map(services.map((each) => [keyOf(each), each]));
    this.#namespaces = new Map(namespaces.map((each) => [each.metadata.name, each]));
    this.#poolsWithoutNamespace = poolsWithoutNamespace(pools.values(), namespaces);
    this.#allocator.setPools(pools);
    const reports = new Map(speakerStatuses.map((each) => [each.metadata.name, each]));
    for (const node of nodes) {
      const { name } = node.metadata;
      this.#allocator.observe(name, { elsewhere: addressesOfNode(node, reports.get(name)) });
    }
  }

  #decide(keys: readonly string[], isInGracePeriod: boolean): void {
    const turn = {
      wallMs: Date.parse(this.#at),
      isInGracePeriod: () => isInGracePeriod,
      giveBack: (decision: ServiceDecision) => this.#commit(decision),
    };
    const services = keys.flatMap((key) => this.#services.get(key) ?? []);
    for (const key of this.#assigner.inServingOrder(services)) {
      const service = this.#services.get(key);
      if (service === undefined) continue;
      this.#commit(this.#assigner.decide(service, turn));
      if (this.#moved.has(key)) this.#assigner.observe(service);
    }
  }

  #commit(decision: ServiceDecision): void {
    const { service: key, parsed, allocation } = decision;
    if (!isSameUse(allocation, this.#allocator.allocations.get(key))) this.#moved.add(key);
    this.#allocator.commit(decision);
    this.#decisions.set(key, decision);
    // In its grace period, a Service mostly gets only a message, which a later round replaces.
    if (decision.grace === undefined || this.#moved.has(key)) this.#unwritten.add(key);
    const service = this.#services.get(key);
    if (service === undefined || !("request" in parsed)) return;
    for (const address of statusAddresses(service)) {
      if (includesAddress(allocation?.addresses ?? [], address)) continue;
      const why = this.#allocator.whyNot(parsed.request, address);
      const known = this.#whyLost.get(key) ?? new Map<string, string>();
      if (why !== undefined) this.#whyLost.set(key, known.set(formatIpAddress(address), why));
    }
  }

  /** Writes the statuses, and frees what has left them. */
  #write(): void {
    for (const key of this.#unwritten) {
      const service = this.#services.get(key);
      const decision = this.#decisions.get(key);
      if (service === undefined || decision === undefined) continue;
      const { patch } = planService(service, decision, {
        allocator: this.#allocator,
        now: this.#at,
      });
      const updated = patch === undefined ? service : withStatusPatch(service, patch);
      this.#services.set(key, updated);
      const inStatus = statusAddresses(updated);
      const isFreed = this.#allocator.free(key, inStatus).length > 0;
      // After a swap, or a removal, the status gets the new addresses only in a later round.
      const isComplete = sameAddresses(inStatus, decision.allocation?.addresses ?? []);
      if (isFreed || !isComplete || decision.gained !== undefined) this.#moved.add(key);
    }
    this.#unwritten.clear();
  }
}
