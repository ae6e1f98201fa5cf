/**
 * Chooses this node's routes, and decides when they begin: a new route waits until this node
 * forwards the Service's traffic.
 */
import { type OtherNodes, withoutNeedlessHostRoutes } from "../../../lib/placement/aggregates.ts";
import { withBackupRoutes } from "../../../lib/placement/backup-routes.ts";
import {
  announcementsOf,
  type BgpAnnouncement,
  type BgpContext,
  type ServiceWithEndpoints,
} from "../../../lib/placement/bgp-routes.ts";
import type { ServiceInfo } from "../../../lib/placement/eligibility.ts";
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
  /** Called when `choose` would return something else, because time has passed. */
  readonly onChange: () => void;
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
  /** The key is a Service with one of its addresses. */
  #planned: ReadonlyMap<string, Planned> = new Map();
  /** The addresses of each Service that had an endpoint on any node in the last plan. */
  #served: ReadonlyMap<string, ServiceInfo["ingress"]> = new Map();
  #timer: Timer | undefined;

  constructor(options: RouteTimingOptions) {
    this.#options = options;
  }

  /**
   * Returns what this node should announce now. Each call also starts and ends the delays, so pass
   * all Services.
   */
  choose(services: readonly ServiceWithEndpoints[], context: BgpContext): BgpAnnouncement[] {
    const { clock, otherNodes } = this.#options;
    const possible = services.flatMap(({ info, serving }) =>
      announcementsOf(info, serving, context),
    );
    const planned = withoutNeedlessHostRoutes(possible, services, context, otherNodes);
    const announcements = this.#whenForwarded(planned, clock.now());
    this.#setTimer();
    const served = services.filter(({ serving }) => serving.any);
    this.#served = new Map(served.map(({ info }) => [info.key, info.ingress]));
    // A new address doesn't count, because it would change the aggregate on all nodes, one by one.
    const late = this.#planned.values().filter((each) => each.isWaiting && each.wasServed);
    return withBackupRoutes(
      announcements,
      services,
      context,
      new Set(late.map(({ service }) => service)),
    );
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
      [...byKey].map(([key, { service, ip }]) => {
        const isKnown = this.#served.get(service)?.includes(ip) === true;
        const { isWaiting = true, wasServed = isKnown } = before.get(key) ?? {};
        return [key, { service, ip, wasServed, isWaiting: isWaiting && forwarding.isWaiting(ip) }];
      }),
    );
    return planned.filter((each) => this.#planned.get(keyOf(each))?.isWaiting === false);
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
    if (over.length > 0) onChange();
    this.#setTimer();
  }
}

function keyOf({ service, ip }: BgpAnnouncement): string {
  return `${service} ${ip}`;
}
