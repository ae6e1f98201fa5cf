/**
 * Warns about pools that contain an address of this node or its default gateway. A Service that
 * gets such an address cuts the node off. Also warns about pools that this node announces on the
 * local network, although it isn't in their network.
 *
 * A warning is an event on the pool. It is repeated while it is true, because the API server
 * deletes events after an hour.
 */
import type { Config, Pool } from "../../lib/config/config.ts";
import { matchesAny } from "../../lib/config/label-selector.ts";
import { type EventRecorder, referenceTo } from "../../lib/kube/event-recorder.ts";
import { type CustomResource, ipAddressPools, type Node } from "../../lib/kube/objects.ts";
import {
  AddressError,
  formatIpAddress,
  type IpFamily,
  type IpRange,
  parseCidr,
  parseIpAddress,
  rangeContains,
  rangesOverlap,
} from "../../lib/net/ip-address.ts";
import type { Clock, Timer } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { DefaultGateway } from "../linux/network/routes.ts";
import { SysError } from "../linux/sys-error.ts";
import { isLinkLocal } from "../wire/ipv6-multicast.ts";

/**
 * Time between two checks (milliseconds). Short enough for the recorder to count a repeated event
 * instead of adding another.
 */
export const CHECK_INTERVAL_MS = 300_000;
/** Most gateways of each family to check. A node with BGP can have many. */
const MAX_GATEWAYS = 8;

export interface PoolWarningsOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly recorder: Pick<EventRecorder, "event">;
  readonly pools: () => readonly CustomResource[];
  readonly ownNode: () => Node | undefined;
  /** The networks of this node's interfaces, such as "10.0.0.5/24". */
  readonly networks: () => readonly string[];
  /**
   * The default gateways, the best first.
   *
   * @throws SysError
   */
  readonly defaultGateways: (family: IpFamily) => readonly DefaultGateway[];
}

/** An address that no pool should contain. */
interface ReservedAddress {
  readonly address: string;
  /** The reason of the event. */
  readonly reason: string;
  /** What the address is, for the message. */
  readonly what: string;
}

export class PoolWarnings {
  readonly #options: PoolWarningsOptions;
  #timer: Timer | undefined;

  constructor(options: PoolWarningsOptions) {
    this.#options = options;
  }

  /** Compares the pools now, and again until `stop` or the next call. */
  review(config: Config): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.after(CHECK_INTERVAL_MS, () => this.review(config));
    const { pools } = config;
    const own = (this.#options.ownNode()?.status?.addresses ?? [])
      .filter(({ type }) => type === "InternalIP" || type === "ExternalIP")
      .map(({ address }) => address);
    for (const address of new Set(own)) {
      this.#compare(pools, {
        address,
        reason: "NodeAddressInPool",
        what: "an address of this node",
      });
    }
    for (const address of new Set(this.#gateways())) {
      this.#compare(pools, {
        address,
        reason: "GatewayInPool",
        what: "the default gateway of this node",
      });
    }
    this.#compareNetworks(config);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #compare(pools: ReadonlyMap<string, Pool>, { address, reason, what }: ReservedAddress): void {
    const pool = [...pools.values()].find(({ ranges }) =>
      ranges.some((range) => contains(range, address)),
    );
    if (pool !== undefined) {
      this.#warn(
        pool,
        reason,
        `The pool contains ${address}, ${what}. ` +
          "Remove it from the pool: a Service that gets this address cuts the node off",
      );
    }
  }

  #compareNetworks({ pools, l2Advertisements }: Config): void {
    // An interface with a single address doesn't show which network it is in.
    const networks = this.#options
      .networks()
      .map(parseCidr)
      .filter(
        ({ family, first, last }) => first !== last && !isLinkLocal({ family, value: first }),
      );
    const labels = this.#options.ownNode()?.metadata.labels;
    const announced = new Set(
      l2Advertisements
        .filter(
          ({ nodeSelectors, nextHops }) =>
            nextHops === undefined && matchesAny(nodeSelectors, labels),
        )
        .flatMap((advertisement) => advertisement.pools),
    );
    for (const pool of pools.values()) {
      const outside = pool.ranges.find((range) => isOutside(range, networks));
      if (outside === undefined || !announced.has(pool.name)) continue;
      const address = formatIpAddress({ family: outside.family, value: outside.first });
      this.#warn(
        pool,
        "PoolOutsideNetwork",
        `The pool contains ${address}, which isn't in a subnet of a node that can announce it. ` +
          "Use addresses from the subnet of your nodes, or announce the pool over BGP",
      );
    }
  }

  #warn({ name }: Pool, reason: string, message: string): void {
    const object = this.#options.pools().find(({ metadata }) => metadata.name === name);
    if (object !== undefined) {
      this.#options.recorder.event(referenceTo(ipAddressPools, object), {
        type: "Warning",
        reason,
        message,
      });
    }
  }

  #gateways(): string[] {
    try {
      return (["IPv4", "IPv6"] as const)
        .flatMap((family) => this.#options.defaultGateways(family).slice(0, MAX_GATEWAYS))
        .map(({ address }) => address);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      this.#options.log.warn("gatewaysUnreadable", {
        msg: "Couldn't read the routes, so Herald can't check pools for the default gateway",
        reason: error,
      });
      return [];
    }
  }
}

/** Whether the node has networks of the range's family, and none of them overlaps the range. */
function isOutside(range: IpRange, networks: readonly IpRange[]): boolean {
  const sameFamily = networks.filter(({ family }) => family === range.family);
  return sameFamily.length > 0 && !sameFamily.some((network) => rangesOverlap(network, range));
}

function contains(range: IpRange, address: string): boolean {
  try {
    return rangeContains(range, parseIpAddress(address));
  } catch (error) {
    // The status of a Node can contain any text.
    if (!(error instanceof AddressError)) throw error;
    return false;
  }
}
