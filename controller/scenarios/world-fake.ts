/** A cluster in memory for the controller's tests. Controllers can start and stop in it. */

import { EventRecorder } from "../../lib/kube/event-recorder.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import {
  type CoreEvent,
  events,
  ipAddressPools,
  namespaces,
  type Service,
  services,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { createSharedMetrics } from "../../lib/server/metrics.ts";
import type { SpeakerStatus } from "../../lib/status/speaker-status.ts";
import { Controller, type ControllerOptions } from "../assignment/controller.ts";

/** Herald's own namespace. */
export const NAMESPACE = "metallb-system";
/** The annotation in which the controller writes the name of a Service's pool. */
export const ANNOTATION = "metallb.io/ip-allocated-from-pool";
/** The type of the condition in which the controller says whether a Service got its address. */
export const CONDITION = "metallb.io/AddressAssigned";

/** The spec of a Service that takes an address of each family. */
export const DUAL_STACK: Service["spec"] = {
  clusterIPs: ["10.96.0.9", "fd01::9"],
  ipFamilies: ["IPv4", "IPv6"],
  ipFamilyPolicy: "PreferDualStack",
};
/** The spec of a Service that takes only an IPv6 address. */
export const IPV6_ONLY: Service["spec"] = { clusterIPs: ["fd01::8"], ipFamilies: ["IPv6"] };

type StartOptions = Partial<
  Pick<ControllerOptions, "client" | "lbClass" | "chartWarnings" | "podName">
>;

/**
 * The fixture for the controller's tests: a fake API server, a fake clock that moves only when a
 * test advances it, and the controllers that were started. Services are in the namespace "default".
 */
export class World {
  readonly client = new FakeKubeClient();
  readonly clock = new FakeClock();
  readonly metrics = createSharedMetrics();
  /** The events that the controllers have logged as warnings. */
  readonly warnings: string[] = [];
  /** The controllers' log lines of the levels info and error: each event, with its fields. */
  readonly logged: Record<string, unknown>[] = [];
  #controllers: Controller[] = [];
  #seed = 1;
  #age = 0;

  constructor() {
    this.client.put(namespaces, { metadata: { name: "default" } });
  }

  /** Creates a controller as a standby, which does nothing until its `lead` is called. */
  start(options: StartOptions = {}): Controller {
    const { clock } = this;
    const client = options.client ?? this.client;
    const random = seededRandom(this.#seed++);
    const metrics = this.#controllers.length === 0 ? this.metrics : createSharedMetrics();
    const recorder = new EventRecorder({
      client,
      clock,
      random,
      log: silentLogger,
      component: "metallb-controller",
    });
    const note = (event: string, fields?: object): void =>
      void this.logged.push({ event, ...fields });
    const controller = new Controller({
      client,
      clock,
      random,
      log: {
        ...silentLogger,
        info: note,
        error: note,
        warn: (event) => void this.warnings.push(event),
      },
      recorder,
      metrics,
      namespace: NAMESPACE,
      lbClass: options.lbClass,
      chartWarnings: options.chartWarnings,
      podName: options.podName,
    });
    this.#controllers.push(controller);
    return controller;
  }

  /** Starts a controller as the active replica, and gives it a second to work. */
  async lead(options: StartOptions = {}): Promise<Controller> {
    const controller = this.start(options);
    void controller.lead();
    await this.settle();
    return controller;
  }

  /** Lets `ms` milliseconds pass. */
  async settle(ms = 1000): Promise<void> {
    for (let step = 0; step < 4; step++) await this.clock.advance(ms / 4);
  }

  /** Creates a pool or gives it a new spec, as the next generation. */
  pool(name: string, addresses: string[], spec: object = {}): void {
    const old = this.client.peek(ipAddressPools, { namespace: NAMESPACE, name });
    const generation = (old?.metadata.generation ?? 0) + 1;
    this.client.put(ipAddressPools, {
      metadata: { namespace: NAMESPACE, name, generation },
      spec: { addresses, ...spec },
      ...(old?.status === undefined ? {} : { status: old.status }),
    });
  }

  /** Deletes a pool. */
  dropPool(name: string): void {
    this.client.remove(ipAddressPools, { namespace: NAMESPACE, name });
  }

  /** The status of a pool. */
  poolStatus(name: string): {
    assignedIPv4?: number;
    availableIPv4?: number;
    conditions?: { type: string; status: string; reason: string; message: string }[];
  } {
    return this.client.peek(ipAddressPools, { namespace: NAMESPACE, name })?.status ?? {};
  }

  /** Creates a Service of type LoadBalancer, one second younger than the previous one. */
  service(
    name: string,
    rest: {
      spec?: Partial<Service["spec"]>;
      annotations?: Record<string, string>;
      ingress?: string[];
      created?: number;
      /** Changes the Service before it's stored. */
      edit?: (service: Service) => void;
    } = {},
  ): void {
    const created = new Date(Date.UTC(2026, 0, 1) + (rest.created ?? this.#age++) * 1000)
      .toISOString()
      .replace(".000", "");
    const service: Service = {
      metadata: {
        namespace: "default",
        name,
        uid: `uid-${name}-${this.#age}`,
        creationTimestamp: created,
        ...(rest.annotations === undefined ? {} : { annotations: rest.annotations }),
      },
      spec: {
        type: "LoadBalancer",
        clusterIPs: ["10.96.0.1"],
        ipFamilies: ["IPv4"],
        ipFamilyPolicy: "SingleStack",
        ...rest.spec,
      },
      status: {
        loadBalancer:
          rest.ingress === undefined
            ? {}
            : { ingress: rest.ingress.map((ip) => ({ ip, ipMode: "VIP" as const })) },
      },
    };
    rest.edit?.(service);
    this.client.put(services, service);
  }

  /** Replaces what the speaker of this node reports. */
  report(node: string, status: SpeakerStatus): void {
    this.client.put(speakerStatuses, { metadata: { namespace: NAMESPACE, name: node }, status });
  }

  /** Edits a Service. */
  change(name: string, edit: (service: Service) => void): void {
    const service = this.get(name);
    edit(service);
    this.client.put(services, service);
  }

  /** Deletes a Service. */
  drop(name: string): void {
    this.client.remove(services, { namespace: "default", name });
  }

  /** The Service as it is stored. */
  get(name: string): Service {
    const service = this.client.peek(services, { namespace: "default", name });
    if (service === undefined) throw new Error(`no service ${name}`);
    return service;
  }

  /** The addresses in the Service's status, joined by commas. Undefined if it has none. */
  ip(name: string): string | undefined {
    return this.get(name)
      .status?.loadBalancer?.ingress?.map(({ ip }) => ip)
      .join(",");
  }

  /** The status and reason of the condition AddressAssigned, for example "True Assigned". */
  condition(name: string): string | undefined {
    const found = this.get(name).status?.conditions?.find(({ type }) => type === CONDITION);
    return found === undefined ? undefined : `${found.status} ${found.reason}`;
  }

  /** Events about the Service, as "reason: message". */
  events(name: string): string[] {
    return this.client
      .peekAll<CoreEvent>(events)
      .filter(({ involvedObject }) => involvedObject.name === name)
      .map(({ reason, message }) => `${reason}: ${message}`);
  }

  /** How many patches the API server has received for this kind of resource. */
  patches(plural = "services"): number {
    return this.client.calls.filter((call) => call.verb === "patch" && call.plural === plural)
      .length;
  }
}

/** A pool "p" with one address, and Services that all want it, the first one the oldest. */
export function oneAddress(...names: string[]): World {
  const world = new World();
  world.pool("p", ["10.0.0.1/32"]);
  for (const name of names) world.service(name);
  return world;
}
