/** A fake cluster that executes the random steps of the controller's property tests. */

import type { Controller } from "../../controller/assignment/controller.ts";
import { DelayingClient } from "../../controller/scenarios/delaying-client-fake.ts";
import { ANNOTATION, CONDITION, NAMESPACE, World } from "../../controller/scenarios/world-fake.ts";
import { AnnouncedReporter } from "../../controller/status/announced-reporter.ts";
import { KubeError, type ObjectName, type PatchOptions } from "../../lib/kube/client.ts";
import type { Call } from "../../lib/kube/fake/client-fake.ts";
import {
  ipAddressPools,
  type KubeObject,
  namespaces,
  type ResourceType,
  type Service,
  services,
} from "../../lib/kube/objects.ts";
import { RESYNC_MS } from "../../lib/kube/resync.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { poolMembers } from "./checked-pool.ts";
import { mayShare } from "./end-state-checker.ts";
import { LAYOUTS, type PoolShape, type Shape, type Step } from "./sequence-steps.ts";

const PREFIX = "metallb.io/";
const FORMER = "metallb.universe.tf/";
const DUAL: Partial<Service["spec"]> = {
  clusterIPs: ["10.96.0.9", "fd01::9"],
  ipFamilies: ["IPv4", "IPv6"],
};
const STACKS: Readonly<Record<Shape["stack"], Partial<Service["spec"]>>> = {
  v4: { clusterIPs: ["10.96.0.9"], ipFamilies: ["IPv4"], ipFamilyPolicy: "SingleStack" },
  v6: { clusterIPs: ["fd01::9"], ipFamilies: ["IPv6"], ipFamilyPolicy: "SingleStack" },
  prefer: { ...DUAL, ipFamilyPolicy: "PreferDualStack" },
  sixFirst: {
    clusterIPs: ["fd01::9", "10.96.0.9"],
    ipFamilies: ["IPv6", "IPv4"],
    ipFamilyPolicy: "PreferDualStack",
  },
  preferOne: { clusterIPs: ["fd01::9"], ipFamilies: ["IPv6"], ipFamilyPolicy: "PreferDualStack" },
  require: { ...DUAL, ipFamilyPolicy: "RequireDualStack" },
  requireOne: {
    clusterIPs: ["10.96.0.9"],
    ipFamilies: ["IPv4"],
    ipFamilyPolicy: "RequireDualStack",
  },
  headless: { clusterIPs: ["None"], ipFamilies: ["IPv4"], ipFamilyPolicy: "SingleStack" },
};

/** The API server for one controller. It can be slow, and doesn't answer a killed controller. */
class KillableClient extends DelayingClient {
  isDead = false;

  override async patch<T extends KubeObject>(
    type: ResourceType<T>,
    name: ObjectName,
    patch: object,
    options: PatchOptions = {},
  ): Promise<T> {
    if (this.isDead) return new Promise(() => {});
    return super.patch(type, name, patch, options);
  }
}

/**
 * A fake cluster with an active controller, on which a test performs one step after another. The
 * periodic resync runs only in the step "resync", so that it can't hide a change that a reconciler
 * has missed.
 */
export class SequenceCluster {
  readonly world = new World();
  /** The names of the Services whose status the API server refuses, until `finish`. */
  readonly refused = new Set<string>();
  readonly #shapes = new Map<string, Shape>();
  #client: KillableClient | undefined;
  #parts: (Controller | AnnouncedReporter)[] = [];
  readonly #hasReporter: boolean;
  readonly #resyncs = new Set<() => void>();
  /** Called after each patch of a Service, before the answer. */
  onPatched: (name: string, before: Service) => void = () => {};

  constructor(hasReporter: boolean) {
    this.#hasReporter = hasReporter;
    const { clock } = this.world;
    const after = clock.after.bind(clock);
    clock.after = (ms, callback) => {
      if (ms !== RESYNC_MS) return after(ms, callback);
      this.#resyncs.add(callback);
      return { cancel: () => this.#resyncs.delete(callback) };
    };
  }

  /** Creates a cluster with the pool "p" and an active controller. */
  static async begin({ hasReporter = false } = {}): Promise<SequenceCluster> {
    const fixture = new SequenceCluster(hasReporter);
    fixture.world.pool("p", [...(LAYOUTS["p"]?.[0] ?? [])]);
    await fixture.takeOver();
    return fixture;
  }

  /** Starts a new controller as the active replica. */
  async takeOver(): Promise<void> {
    this.#client = new KillableClient(this.world.client);
    this.#client.onPatched = ({ name }, plural, before) =>
      plural === "services" ? this.onPatched(name, before as Service) : undefined;
    this.#client.refuses = ({ name }) => this.refused.has(name);
    const controller = this.world.start({ client: this.#client });
    const reporter = this.#hasReporter ? this.#reporterOf(controller) : undefined;
    this.#parts = reporter === undefined ? [controller] : [controller, reporter];
    void controller.lead().then(() => reporter?.start());
    await this.world.settle();
  }

  #reporterOf(controller: Controller): AnnouncedReporter {
    const { services, pools, nodes, speakerStatuses } = controller;
    return new AnnouncedReporter({
      services,
      pools,
      nodes,
      speakerStatuses,
      client: this.world.client,
      clock: this.world.clock,
      random: seededRandom(1),
      log: silentLogger,
      recorder: { event: () => {} },
      namespace: NAMESPACE,
      configurationStates: controller.state.informer,
      refusals: controller.refusals,
      isBusy: () => controller.isBusy,
    });
  }

  /** Ends all faults, and lets all timers run out. */
  async finish(): Promise<void> {
    this.refused.clear();
    this.endDelays();
    this.dropOverlappingPools();
    // A controller that has seen no pool yet waits for ten minutes.
    await this.world.settle(this.world.client.peekAll(ipAddressPools).length ? 120_000 : 720_000);
  }

  /** Lets all programs resync. Returns the requests that they send. */
  async resync(ms: number): Promise<Call[]> {
    const { calls } = this.world.client;
    const before = calls.length;
    const resyncs = [...this.#resyncs];
    this.#resyncs.clear();
    for (const resync of resyncs) resync();
    await this.world.clock.advance(ms);
    return calls.slice(before);
  }

  /** Stops the controller cleanly, and starts another. */
  async restart(): Promise<void> {
    this.endDelays();
    const stopped = Promise.all(this.#parts.map((part) => part.stop()));
    // The reporter may be waiting for a pause in address assignment.
    if (this.#hasReporter) await this.world.clock.advance(1_000);
    await stopped;
    await this.takeOver();
  }

  /** Kills the controller. The API server still executes the requests that it has sent. */
  async kill(): Promise<void> {
    if (this.#client !== undefined) this.#client.isDead = true;
    // Don't wait for `stop`: a killed controller's patches get no response, so it might never
    // resolve.
    for (const part of this.#parts) void part.stop();
    this.endDelays();
    await this.world.settle(100);
    await this.takeOver();
  }

  /** Makes the API server answer normally again: without delays, and without lost responses. */
  endDelays(): void {
    this.#client?.release();
    if (this.#client !== undefined) this.#client.answersToLose = 0;
  }

  /** Executes the step. Returns at once, except for `wait`, `restart`, and `kill`. */
  async perform(each: Step): Promise<void> {
    const { world } = this;
    if ("name" in each) return this.#performOn(each.name, each);
    switch (each.kind) {
      case "put":
        // As with the API server, fields that are undefined get lost.
        return void world.client.put(each.type, JSON.parse(JSON.stringify(each.object)));
      case "drop": {
        const all = world.client.peekAll(each.type);
        const object = all[each.index % all.length];
        return object && world.client.remove(each.type, object.metadata);
      }
      case "resync":
        return void (await this.resync(0));
      case "pool":
        return this.#pool(each.pool, each.spec);
      case "rename":
        if (!this.#hasPool("p")) return;
        this.#pool("r", each.spec);
        return world.dropPool("p");
      case "split":
        if (!this.#hasPool("p")) return;
        world.pool("p", ["10.0.0.1/32"]);
        return this.#pool("s", { ...each.spec, layout: 0 });
      case "dropPool":
        return this.#hasPool(each.pool) ? world.dropPool(each.pool) : undefined;
      case "counters":
        return this.#forgeCounters(each.pool);
      case "relabel":
        world.client.put(namespaces, {
          metadata: { name: "default", labels: { team: each.team } },
        });
        return;
      case "fail":
        return world.client.failNext({
          verb: "patch",
          plural: "services",
          times: each.times,
          error: injected(each.code),
        });
      case "failPools":
        return world.client.failNext({
          verb: "patch",
          plural: "ipaddresspools",
          times: each.times,
          error: injected(each.code),
        });
      case "loseAnswers":
        if (this.#client === undefined) return;
        this.#client.lostAnswer =
          each.code === 504
            ? new KubeError({ code: 504, reason: "Timeout", message: "injected" })
            : new KubeError({ code: 0, reason: "Unreachable", message: "injected" });
        this.#client.answersToLose = each.times;
        return;
      case "delay":
        return this.#client?.delay(each.verb, each.plural);
      case "release":
        return this.#client?.release();
      case "relist":
        world.client.compact();
        return world.client.endWatches();
      case "wait":
        return world.clock.advance(each.ms);
      case "restart":
        return this.restart();
      case "kill":
        return this.kill();
    }
  }

  /** Whether these two Services can share an address with their current specs. */
  mayShare(name: string, other: string): boolean {
    return mayShare(this.world.get(name), this.world.get(other));
  }

  /** Deletes each pool that overlaps one with an earlier name. Returns how many it deleted. */
  dropOverlappingPools(): number {
    const before = this.world.client.peekAll(ipAddressPools).length;
    const taken = new Set<string>();
    for (const {
      metadata: { name },
      spec,
    } of this.world.client
      .peekAll(ipAddressPools)
      .sort((a, b) => (a.metadata.name < b.metadata.name ? -1 : 1))) {
      const members = poolMembers((spec as { addresses: string[] }).addresses);
      if (members.some((address) => taken.has(address))) this.world.dropPool(name);
      else for (const address of members) taken.add(address);
    }
    return before - this.world.client.peekAll(ipAddressPools).length;
  }

  /** For each Service: its addresses, their pool, and its condition. */
  state(): string[] {
    const { world } = this;
    return world.client
      .peekAll<Service>(services)
      .map(({ metadata: { name, annotations }, status }) => {
        const condition = status?.conditions?.find(({ type }) => type === CONDITION);
        return (
          `${name}: ${world.ip(name)} of ${annotations?.[ANNOTATION]}, ` +
          `${condition?.status} ${condition?.reason}: ${condition?.message}`
        );
      });
  }

  #performOn(name: string, each: Step & { readonly name: string }): void {
    const { world } = this;
    const exists = world.client.peek(services, { namespace: "default", name }) !== undefined;
    switch (each.kind) {
      case "replace":
        if (exists) world.drop(name);
        world.service(name);
        return this.#reshape(name, each.shape);
      case "createAtOnce":
        if (exists) return;
        this.#shapes.set(name, each.shape);
        return world.service(name, { edit: (service) => apply(service, each.shape) });
      case "create":
        if (exists) return;
        world.service(name);
        return this.#reshape(name, each.shape);
    }
    if (!exists) return;
    switch (each.kind) {
      case "change": {
        const before = this.#shapes.get(name);
        return before === undefined
          ? undefined
          : this.#reshape(name, { ...before, [each.field]: each.shape[each.field] });
      }
      case "refuse":
        return void this.refused.add(name);
      case "delete":
        return world.drop(name);
      case "type":
        return this.#changeType(name, each.to);
      case "use":
        if (!each.isExternal) this.#changeType(name, "foreign");
        return world.change(name, (service) => {
          if (each.isExternal) service.spec.externalIPs = [each.ip];
          else service.status = { loadBalancer: { ingress: [{ ip: each.ip }] } };
        });
      case "edit":
        // The API server accepts an ingress only for this type. Services of another class aren't
        // ours.
        if (isLoadBalancer(world.get(name))) {
          world.change(name, (service) => {
            service.status = {
              ...service.status,
              loadBalancer: {
                ingress: each.ingress.map((text) =>
                  /^[a-z.]+$/.test(text)
                    ? { hostname: text }
                    : { ip: text, ipMode: "VIP" as const },
                ),
              },
            };
          });
        }
        return;
      case "mark":
        return world.change(name, (service) => mark(service, each.what));
    }
  }

  #reshape(name: string, given: Shape): void {
    this.#shapes.set(name, given);
    this.world.change(name, (service) => apply(service, given));
  }

  #changeType(name: string, to: "ClusterIP" | "LoadBalancer" | "foreign"): void {
    this.world.change(name, (service) => {
      service.spec.type = to === "ClusterIP" ? "ClusterIP" : "LoadBalancer";
      delete service.spec.loadBalancerClass;
      if (to !== "foreign") return;
      // Kubernetes allows another class only after a change of the type, which clears the status.
      service.spec.loadBalancerClass = "example.com/other";
      service.status = {};
      delete service.metadata.annotations?.[ANNOTATION];
    });
  }

  #pool(name: string, { layout, serviceAllocation, ...switches }: PoolShape): void {
    const layouts = LAYOUTS[name] ?? [];
    this.world.pool(name, [...(layouts[layout % layouts.length] ?? [])], {
      ...switches,
      ...(serviceAllocation === undefined ? {} : { serviceAllocation }),
    });
  }

  #forgeCounters(name: string): void {
    const pool = this.world.client.peek(ipAddressPools, { namespace: NAMESPACE, name });
    if (pool !== undefined) {
      this.world.client.put(ipAddressPools, {
        ...pool,
        status: { assignedIPv4: 7, assignedIPv6: 7, availableIPv4: 7, availableIPv6: 7 },
      });
    }
  }

  #hasPool(name: string): boolean {
    return this.world.client.peek(ipAddressPools, { namespace: NAMESPACE, name }) !== undefined;
  }
}

function apply(service: Service, given: Shape): void {
  const { stack, ports, protocol, local, app, front, specIp } = given;
  Object.assign(service.spec, STACKS[stack], {
    selector: { app },
    externalTrafficPolicy: local ? "Local" : "Cluster",
    ports: ports.map((port) => ({ protocol, port })),
  });
  if (specIp === undefined) delete service.spec.loadBalancerIP;
  else service.spec.loadBalancerIP = specIp;
  service.metadata.labels = front ? { tier: "front" } : {};
  const today = (value: string): string | undefined =>
    value === "" && !given.presentThoughEmpty ? undefined : value;
  const asked = {
    [`${PREFIX}allow-shared-ip`]: today(given.key),
    [`${PREFIX}address-pool`]: today(given.pool),
    [`${PREFIX}loadBalancerIPs`]: today(given.ips),
    [`${FORMER}allow-shared-ip`]: given.formerKey,
    [`${FORMER}address-pool`]: given.formerPool,
    [`${FORMER}loadBalancerIPs`]: given.formerIps,
  };
  service.metadata.annotations = { ...service.metadata.annotations };
  for (const [annotation, value] of Object.entries(asked)) {
    if (value === undefined) delete service.metadata.annotations[annotation];
    else service.metadata.annotations[annotation] = value;
  }
}

/** Edits the controller's annotation or the conditions of a Service, as another program might. */
function mark(
  service: Service,
  what: "noAnnotation" | "otherPool" | "othersCondition" | "otherReason",
): void {
  const conditions = service.status?.conditions ?? [];
  const own = conditions.find(({ type }) => type === CONDITION);
  switch (what) {
    case "noAnnotation":
      delete service.metadata.annotations?.[ANNOTATION];
      return;
    case "otherPool":
      // On a Service of another class, this annotation would belong to another installation.
      if (isLoadBalancer(service)) {
        service.metadata.annotations = { ...service.metadata.annotations, [ANNOTATION]: "q" };
      }
      return;
    case "othersCondition":
      if (!conditions.some(({ type }) => type === "Other")) {
        service.status = {
          ...service.status,
          conditions: [
            ...conditions,
            {
              type: "Other",
              status: "True",
              reason: "Other",
              message: "",
              lastTransitionTime: "2026-01-01T00:00:00Z",
            },
          ],
        };
      }
      return;
    case "otherReason":
      if (own !== undefined) {
        service.status = {
          ...service.status,
          conditions: conditions.map((condition) =>
            condition === own ? { ...own, reason: "Forged", message: "by hand" } : condition,
          ),
        };
      }
  }
}

function isLoadBalancer({ spec }: Service): boolean {
  return spec.type === "LoadBalancer" && spec.loadBalancerClass === undefined;
}

function injected(code: number): KubeError {
  return new KubeError({ code, reason: "Injected", message: "injected" });
}
