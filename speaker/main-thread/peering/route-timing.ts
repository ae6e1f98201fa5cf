/**
 * Chooses this node's routes, and decides when they begin: a new route waits until this node
 * forwards the Service's traffic.
 */
import type { OtherNodes } from "../../../lib/placement/aggregates.ts";
import type {
  BgpAnnouncement,
  BgpContext,
  ServiceWithEndpoints,
} from "../../../lib/placement/bgp-routes.ts";
import type { ServiceInfo } from "../../../lib/placement/eligibility.ts";
import { type DueRoutes, routesOfNode } from "../../../lib/placement/node-routes.ts";
import type { Clock, Timer } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { ForwardingWait } from "../../both-threads/forwarding-wait.ts";
import type { Instant } from "../../state-machine/machine.ts";

/** The dependencies of `RouteTiming`. */
export interface RouteTimingOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly forwarding: ForwardingWait;
  readonly otherNodes: () => OtherNodes;
  /** Called when `choose` would return something else for these Services, as time has passed. */
  readonly onChange: (services: readonly string[]) => void;
}

/** A route that this node announces, or will announce when it forwards the traffic. */
interface Planned {
  readonly service: string;
  readonly ip: string;
  readonly isWaiting: boolean;
  /** Whether other nodes served the Service at this IP before this one got a pod of it. */
  readonly wasServed: boolean;
}

/** Delays new routes until kube-proxy has rules. */
export class RouteTiming {
  readonly #options: RouteTimingOptions;
  /** The routes of each Service, one for each address. */
  readonly #planned = new Map<string, readonly Planned[]>();
  /** The Services with a route that waits. */
  readonly #waiting = new Set<string>();
  /** The addresses of each Service that had an endpoint on any node in its last plan. */
  readonly #served = new Map<string, ServiceInfo["ingress"]>();
  #timer: Timer | undefined;

  constructor(options: RouteTimingOptions) {
    this.#options = options;
  }

  /**
   * Returns what this node should announce now for some Services, and starts and ends their delays.
   *
   * @param keys must include all Services that share an IP or an aggregate with one of them
   * @param services those of them that exist
   */
  choose(
    keys: readonly string[],
    services: readonly ServiceWithEndpoints[],
    context: BgpContext,
  ): BgpAnnouncement[] {
    return routesOfNode(services, context, this.#options.otherNodes, (wanted) =>
      this.#selectDue(keys, services, wanted),
    );
  }

  #selectDue(
    keys: readonly string[],
    services: readonly ServiceWithEndpoints[],
    wanted: readonly BgpAnnouncement[],
  ): DueRoutes {
    const planned = this.#plan(keys, wanted, this.#options.clock.now());
    this.#setTimer();
    for (const key of keys) {
      this.#planned.delete(key);
      this.#waiting.delete(key);
      this.#served.delete(key);
    }
    for (const each of planned.values()) {
      this.#planned.set(each.service, [...(this.#planned.get(each.service) ?? []), each]);
      if (each.isWaiting) this.#waiting.add(each.service);
    }
    for (const { info, serving } of services) {
      if (serving.any) this.#served.set(info.key, info.ingress);
    }
    // If other nodes already serve 10.0.0.5, and this one has no rule for it yet, its 10.0.0.0/24
    // becomes a backup route. A new Service with 10.0.0.6 doesn't have that effect. It's late on
    // all nodes, so their aggregates would change one by one, and routers would rehash each time.
    const late = planned.values().filter((each) => each.isWaiting && each.wasServed);
    return {
      // Other Services on the same IP keep their route while one waits.
      due: wanted.filter((each) => planned.get(keyOf(each))?.isWaiting === false),
      late: new Set(late.map(({ service }) => service)),
    };
  }

  /** Finds out which routes must wait, because this node doesn't forward their traffic yet. */
  #plan(
    keys: readonly string[],
    wanted: readonly BgpAnnouncement[],
    now: Instant,
  ): Map<string, Planned> {
    const { forwarding } = this.#options;
    const former = keys.flatMap((key) => this.#planned.get(key) ?? []);
    const before = new Map(former.map((each) => [keyOf(each), each]));
    const byKey = new Map(wanted.map((each) => [keyOf(each), each]));
    for (const [key, { ip }] of before) if (!byKey.has(key)) forwarding.end(ip);
    for (const [key, { ip, sample }] of byKey) {
      if (!before.has(key) && sample !== undefined) forwarding.begin(ip, sample, now);
    }
    return new Map(
      [...byKey].map(([key, { service, ip }]) => {
        const isKnown = this.#served.get(service)?.includes(ip) === true;
        const { isWaiting = true, wasServed = isKnown } = before.get(key) ?? {};
        return [key, { service, ip, wasServed, isWaiting: isWaiting && forwarding.isWaiting(ip) }];
      }),
    );
  }

  #setTimer(): void {
    const { clock, forwarding } = this.#options;
    this.#timer?.cancel();
    const at = forwarding.nextTimeout();
    this.#timer =
      at === undefined ? undefined : clock.after(at - clock.now(), () => this.#timeout());
  }

  #timeout(): void {
    const { clock, log, forwarding, onChange } = this.#options;
    const now = clock.now();
    const over = forwarding.timeout(now);
    for (const { address, warning } of over) {
      if (warning !== undefined) log.warn("notForwarded", { msg: warning, address });
    }
    if (over.length > 0) onChange([...this.#waiting]);
    this.#setTimer();
  }
}

function keyOf({ service, ip }: Pick<Planned, "service" | "ip">): string {
  return `${service} ${ip}`;
}
