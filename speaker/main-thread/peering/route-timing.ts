/**
 * Decides when this node's routes begin and end, so that routers always have a node that forwards.
 * A new route waits until this node forwards the Service's traffic. A route to a terminating pod
 * stays until another node has had time to take over.
 */
import {
  announcementsOf,
  type BgpAnnouncement,
  type BgpContext,
  type ServiceWithEndpoints,
  withBackupRoutes,
} from "../../../lib/placement/bgp-routes.ts";
import type { Clock, Timer } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { ForwardingWait } from "../../both-threads/forwarding-wait.ts";
import { earliest, type Instant, isDue } from "../../state-machine/machine.ts";

/**
 * How long a route to a terminating pod stays after another node has a ready pod. kube-proxy on the
 * other node usually needs less than 0.6 s, and routers need 0.1 s. A longer time wouldn't help,
 * because many pods exit soon after.
 */
const TAKEOVER_MS = 1_000;

/** The dependencies of `RouteTiming`. */
export interface RouteTimingOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly forwarding: ForwardingWait;
  /** Whether the configuration lets a node send the Service's route to any peer. */
  readonly mayAdvertise: (node: string, service: ServiceWithEndpoints) => boolean;
  /** Called when `choose` would return something else, because time has passed. */
  readonly onChange: () => void;
}

/** Delays new routes until kube-proxy has rules, and keeps routes to terminating pods. */
export class RouteTiming {
  readonly #options: RouteTimingOptions;
  /**
   * What this node announces, or will announce when it forwards the traffic. The key is a Service
   * with one of its addresses.
   */
  #planned: ReadonlyMap<string, { readonly ip: string; readonly isWaiting: boolean }> = new Map();
  /** For each Service with a usable pod on this node: since when each node has had one. */
  #readySince: ReadonlyMap<string, ReadonlyMap<string, Instant>> = new Map();
  /**
   * For each Service with only terminating pods on this node: when another node has taken over, or
   * will have. The time stays when the ready pod moves on, so that the route doesn't return.
   */
  #takeoverAt: ReadonlyMap<string, Instant> = new Map();
  /** When the next route to a terminating pod is withdrawn. */
  #endsAt: Instant | undefined;
  #timer: Timer | undefined;

  constructor(options: RouteTimingOptions) {
    this.#options = options;
  }

  /**
   * Returns what this node should announce now. Each call also starts and ends the delays, so pass
   * all Services.
   */
  choose(services: readonly ServiceWithEndpoints[], context: BgpContext): BgpAnnouncement[] {
    const now = this.#options.clock.now();
    const served = this.#keepTerminating(services, context.node.name, now);
    const planned = served.flatMap(({ info, serving }) => announcementsOf(info, serving, context));
    const announcements = this.#whenForwarded(planned, now);
    this.#setTimer();
    return withBackupRoutes(announcements, served, context);
  }

  /**
   * Leaves out the Services whose traffic this node doesn't forward yet. Other Services on the same
   * IP keep their route meanwhile.
   */
  #whenForwarded(planned: readonly BgpAnnouncement[], now: Instant): BgpAnnouncement[] {
    const { forwarding } = this.#options;
    const before = this.#planned;
    const byKey = new Map(planned.map((each) => [keyOf(each), each]));
    for (const [key, { ip }] of before) if (!byKey.has(key)) forwarding.end(ip);
    for (const [key, { ip, sample }] of byKey) {
      if (!before.has(key) && sample !== undefined) forwarding.begin(ip, sample, now);
    }
    this.#planned = new Map(
      [...byKey].map(([key, { ip }]) => {
        const mayWait = before.get(key)?.isWaiting ?? true;
        return [key, { ip, isWaiting: mayWait && forwarding.isWaiting(ip) }];
      }),
    );
    return planned.filter((each) => this.#planned.get(keyOf(each))?.isWaiting === false);
  }

  /**
   * Counts the terminating pods on this node as ready, until a node that may advertise the Service
   * has had a ready pod for TAKEOVER_MS.
   */
  #keepTerminating(
    services: readonly ServiceWithEndpoints[],
    node: string,
    now: Instant,
  ): readonly ServiceWithEndpoints[] {
    const readySince = new Map<string, ReadonlyMap<string, Instant>>();
    const takeoverAt = new Map<string, Instant>();
    this.#endsAt = undefined;
    const result = services.map(({ info, serving }) => {
      const { nodes, terminating } = serving;
      const hasPodHere = nodes.has(node) || terminating.has(node);
      if (!info.localTraffic || !hasPodHere) return { info, serving };
      const since = (each: string): Instant => this.#readySince.get(info.key)?.get(each) ?? now;
      if (nodes.has(node)) {
        readySince.set(info.key, new Map(nodes.keys().map((each) => [each, since(each)])));
        return { info, serving };
      }
      // `mayAdvertise` parses the BGP resources, which is too slow to do for every Service.
      const successor = [...nodes.keys()]
        .sort((a, b) => since(a) - since(b))
        .find((other) => this.#options.mayAdvertise(other, { info, serving }));
      if (successor !== undefined) {
        const at = this.#takeoverAt.get(info.key) ?? since(successor) + TAKEOVER_MS;
        takeoverAt.set(info.key, at);
        if (now >= at) return { info, serving };
        this.#endsAt = earliest(this.#endsAt, at);
      }
      return { info, serving: { ...serving, nodes: new Map([...nodes, ...terminating]) } };
    });
    this.#readySince = readySince;
    this.#takeoverAt = takeoverAt;
    return result;
  }

  #setTimer(): void {
    const { clock, forwarding } = this.#options;
    this.#timer?.cancel();
    const at = earliest(this.#endsAt, forwarding.nextTimeout());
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
    const hasEnded = isDue(this.#endsAt, now);
    if (hasEnded) this.#endsAt = undefined;
    if (hasEnded || over.length > 0) onChange();
    this.#setTimer();
  }
}

function keyOf({ service, ip }: BgpAnnouncement): string {
  return `${service} ${ip}`;
}
