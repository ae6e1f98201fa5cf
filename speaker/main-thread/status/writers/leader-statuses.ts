/**
 * Writes a ServiceL2Status for each Service that this node leads. The leader also deletes the
 * Service's statuses of other nodes, because a node that has failed can't delete its own.
 *
 * If a deleted object keeps coming back, its node leads the VIP too, in another network. Both
 * objects then stay, and readers prefer the node that most speakers can reach.
 */
import { compareText } from "../../../../lib/compare-text.ts";
import type { Change } from "../../../../lib/kube/informer.ts";
import { ObjectsByService } from "../../../../lib/kube/objects-by-service.ts";
import { type CustomResource, STATUS_SERVICE_LABEL } from "../../../../lib/kube/objects.ts";
import { identityOf } from "../../../../lib/kube/strip.ts";
import { type Clock, rfc3339Seconds, type Timer } from "../../../../lib/runtime/clock.ts";
import { leaderStatus } from "../../../../lib/status/parse-statuses.ts";
import type { LeadReason } from "../../../election/election-protocol.ts";
import type { NetworkInterface } from "../../../layer2/network-interface.ts";
import {
  BATCH_MS,
  isHeraldName,
  NODE_LABEL,
  objectName,
  SERVICE_NAMESPACE_LABEL,
  serviceStatus,
  type StatusObjects,
} from "./status-objects.ts";

const HOUR_MS = 3_600_000;
/**
 * The delays before another node's ServiceL2Status is deleted: the first when it appears, and the
 * next each time that it comes back. The last delay repeats. The short ones are for a former leader
 * that restores its object while it stops. The long ones leave the object of a second leader alone,
 * but still remove it some time after that leader has failed.
 */
const DELETE_AFTER_MS = [1_000, 2_000, 4_000, HOUR_MS, 6 * HOUR_MS, 24 * HOUR_MS] as const;
/**
 * If an object appears within this time after a deletion, it counts as having come back. A later
 * one starts again with the shortest delay.
 */
const COMES_BACK_MS = 60_000;
/**
 * A second leader counts as gone when only this node's object has existed for this long. One that
 * still runs usually restores its object sooner, and the last event of one that has stepped down
 * arrives in this time.
 */
const SOLE_AFTER_MS = 3_000;

/** The history of other nodes' ServiceL2Statuses for a Service that this node leads. */
interface OtherLeaderObjects {
  /** How many objects have appeared in a row, each soon after the previous one was deleted. */
  count: number;
  /** When such an object last appeared or was deleted. */
  changedAt: number;
}

/** What a ServiceL2Status says about a VIP that this node leads: since when, why, and where. */
export interface LedAddress {
  readonly sinceUnixMs: number;
  /** Why this node got the address. */
  readonly reason: LeadReason;
  /**
   * False if this node has taken the address during an isolation that still lasts. The previous
   * leader may be fine, so its status stays, and this node's status has no reason.
   */
  readonly isConfirmed: boolean;
  readonly interfaces: readonly Pick<NetworkInterface, "name" | "mac">[];
}

/** How this node announces a Service. */
export interface LedService {
  readonly address: LedAddress;
  /** Whether the Service's advertisements limit it to certain interfaces. */
  readonly isRestricted: boolean;
}

/** What other nodes' objects reveal about a Service ("namespace/name") that this node leads. */
export interface LeaderListener {
  /** A second leader has gone. */
  onSoleLeader(service: string): void;
  /** That node was the leader before this one. */
  onReplaced(service: string, formerLeader: string): void;
}

/** Writes this node's ServiceL2Statuses, and deletes other nodes' for the same Services. */
export class LeaderStatuses {
  readonly #node: string;
  readonly #statuses: StatusObjects;
  readonly #clock: Clock;
  /** The history of other nodes' objects, by Service ("namespace/name"). */
  readonly #otherLeaders = new Map<string, OtherLeaderObjects>();
  /** The Services for which this node deletes the objects of other nodes. */
  readonly #confirmed = new Set<string>();
  /** The ServiceL2Statuses of all nodes. */
  readonly #found = new ObjectsByService<CustomResource>(serviceOf);
  /** The Services that another node has led beside this one, each with its next check. */
  readonly #contested = new Map<string, Timer>();
  /** The interfaces on which this node announces each Service that it leads, sorted by name. */
  readonly #interfaces = new Map<string, LedAddress["interfaces"]>();
  readonly #listener: LeaderListener;

  constructor(node: string, statuses: StatusObjects, clock: Clock, listener: LeaderListener) {
    this.#listener = listener;
    this.#clock = clock;
    this.#node = node;
    this.#statuses = statuses;
  }

  /**
   * Writes or deletes this node's status for the Service ("namespace/name"). `leading` is undefined
   * if this node isn't the leader.
   */
  setLeading(service: string, leading: LedService | undefined): void {
    const own = objectName("l2", this.#node, service);
    const wasConfirmed = this.#confirmed.delete(service);
    if (leading?.address.isConfirmed === true) this.#confirmed.add(service);
    this.#statuses.set(
      own,
      leading === undefined ? undefined : statusOf(this.#node, service, leading),
    );
    this.#setInterfaces(service, own, leading && sortedInterfacesOf(leading.address));
    if (wasConfirmed === this.#confirmed.has(service)) return;
    this.#otherLeaders.delete(service);
    this.#contested.get(service)?.cancel();
    this.#contested.delete(service);
    const others = this.#found.objectsOf(service).filter(({ metadata }) => metadata.name !== own);
    for (const object of others) {
      if (wasConfirmed) this.#statuses.cancelCorrection(object.metadata.name);
      else this.#replace(service, object);
    }
  }

  /**
   * Removes the result of the connection test if the interfaces have changed, because it says
   * nothing about the new ones. A status without a result gets a new test.
   */
  #setInterfaces(service: string, own: string, interfaces?: LedAddress["interfaces"]): void {
    if (interfaces === undefined) return void this.#interfaces.delete(service);
    const before = this.#interfaces.get(service);
    this.#interfaces.set(service, interfaces);
    const stored = this.#found.objectsOf(service).find(({ metadata }) => metadata.name === own);
    const hasChanged =
      before === undefined
        ? stored !== undefined && namesOtherInterfaces(stored, interfaces)
        : JSON.stringify(before) !== JSON.stringify(interfaces);
    if (hasChanged) this.#statuses.patchOnce(own, { test: null });
  }

  /**
   * The node that MetalLB has chosen for the Service, while MetalLB's speakers run. Their status
   * objects are recognized by their names, which differ from Herald's.
   */
  nodeOfMetalLb(service: string): string | undefined {
    for (const { metadata, status } of this.#found.objectsOf(service)) {
      const { node } = (status ?? {}) as { readonly node?: string };
      if (node !== undefined && !isHeraldName(metadata.name)) return node;
    }
    return undefined;
  }

  /** The node in the Service's newest ServiceL2Status. */
  leaderOf(service: string): string | undefined {
    const statuses = this.#found
      .objectsOf(service)
      .map(({ status }) => (status ?? {}) as { readonly node?: string; readonly since?: string });
    return statuses.sort((a, b) => compareText(b.since ?? "", a.since ?? ""))[0]?.node;
  }

  /** Whether this node is the leader of the Service, even if its status isn't written yet. */
  leads(service: string): boolean {
    return this.#statuses.has(objectName("l2", this.#node, service));
  }

  /**
   * Records an object of the first list, which can arrive after the election. Another node's object
   * is then that of a former leader, and no sign of a second one.
   */
  listed(change: Change<CustomResource>): void {
    this.#found.apply(change);
    const service = serviceOf(change.object);
    if (service === undefined || !this.#confirmed.has(service)) return;
    const { name } = change.object.metadata;
    if (name !== objectName("l2", this.#node, service)) {
      this.#replace(service, change.object);
    } else if (namesOtherInterfaces(change.object, this.#interfaces.get(service) ?? [])) {
      this.#statuses.patchOnce(name, { test: null });
    }
  }

  /**
   * Replaces the object of a former leader. It's false now, so that goes before the objects of new
   * VIPs, which are only missing.
   */
  #replace(service: string, { metadata, status }: CustomResource): void {
    this.#statuses.supersede({ own: objectName("l2", this.#node, service), former: metadata.name });
    const { node } = (status ?? {}) as { readonly node?: string };
    if (node !== undefined && node !== this.#node) this.#listener.onReplaced(service, node);
  }

  /**
   * Records a change of any node's ServiceL2Status. Deletes the object if it belongs to another
   * node while this node leads the Service.
   */
  changed(change: Change<CustomResource>): void {
    this.#found.apply(change);
    const service = serviceOf(change.object);
    if (service === undefined) return;
    const { name } = change.object.metadata;
    const own = objectName("l2", this.#node, service);
    if (change.kind === "updated" || !this.#confirmed.has(service)) return;
    // A second leader creates its own object, and deletes this node's.
    const showsSecondLeader = change.kind === (name === own ? "deleted" : "added");
    if (showsSecondLeader || this.#contested.has(service)) this.#awaitSoleLeader(service, own);
    if (name === own) return;
    const now = this.#clock.now();
    const others = this.#otherLeaders.get(service) ?? { count: 0, changedAt: now };
    this.#otherLeaders.set(service, others);
    if (change.kind === "deleted") {
      this.#statuses.cancelCorrection(name);
    } else {
      if (now > others.changedAt + COMES_BACK_MS) others.count = 0;
      const step = Math.min(others.count++, DELETE_AFTER_MS.length - 1);
      this.#statuses.correct(name, DELETE_AFTER_MS[step] ?? 0);
    }
    others.changedAt = now;
  }

  /**
   * Restores the objects that a second leader may have deleted, which otherwise wait longer each
   * time. Call it when a member returns. The short delay lets the second leader step down.
   */
  memberReturned(): void {
    for (const service of this.#contested.keys()) {
      this.#statuses.correct(objectName("l2", this.#node, service), BATCH_MS);
    }
  }

  #awaitSoleLeader(service: string, own: string): void {
    this.#contested.get(service)?.cancel();
    const timer = this.#clock.after(SOLE_AFTER_MS, () => {
      const names = this.#found.objectsOf(service).map(({ metadata }) => metadata.name);
      if (names.length !== 1 || names[0] !== own) return;
      this.#contested.delete(service);
      this.#listener.onSoleLeader(service);
    });
    this.#contested.set(service, timer);
  }
}

function statusOf(
  node: string,
  service: string,
  { address, isRestricted }: LedService,
): ReturnType<typeof serviceStatus> {
  const interfaces = sortedInterfacesOf(address);
  return serviceStatus(node, service, {
    // As in MetalLB, a status without this field means that the node answers on all interfaces.
    interfaces: isRestricted ? interfaces.map(({ name }) => ({ name })) : null,
    since: rfc3339Seconds(address.sinceUnixMs),
    reason: address.isConfirmed ? address.reason : null,
    mac: interfaces[0]?.mac ?? null,
  });
}

function sortedInterfacesOf({ interfaces }: LedAddress): LedAddress["interfaces"] {
  return interfaces.toSorted((a, b) => compareText(a.name, b.name));
}

/** Whether a stored ServiceL2Status, such as one of an earlier process, has other interfaces. */
function namesOtherInterfaces(stored: CustomResource, actual: LedAddress["interfaces"]): boolean {
  const { mac, interfaces } = leaderStatus(stored);
  if (mac !== undefined && mac !== actual[0]?.mac) return true;
  return interfaces.length > 0 && interfaces.join() !== actual.map(({ name }) => name).join();
}

/**
 * The fields of a ServiceL2Status that a speaker keeps in memory. They are few, because every
 * speaker caches the statuses of all nodes.
 */
export function stripLeaderStatus({ metadata, status }: CustomResource): CustomResource {
  const { node, since, mac, interfaces, test } = (status ?? {}) as Record<string, unknown>;
  const { [NODE_LABEL]: _, ...labels } = metadata.labels ?? {};
  return {
    metadata: { ...identityOf(metadata), labels },
    status: { node, since, mac, interfaces, test },
  };
}

/** The Service that a status object describes, as "namespace/name", from the object's labels. */
export function serviceOf({ metadata: { labels = {} } }: CustomResource): string | undefined {
  const { [SERVICE_NAMESPACE_LABEL]: namespace, [STATUS_SERVICE_LABEL]: name } = labels;
  return namespace === undefined || name === undefined ? undefined : `${namespace}/${name}`;
}
