/**
 * Warns about pools that contain an address that isn't free: one of this node, its default gateway,
 * or the broadcast address of one of its subnets. Such a warning is an entry in the SpeakerStatus,
 * and an event on the pool. The SpeakerStatus lists this node's addresses even without a pool, so
 * that the controller knows them before it assigns the first address of a new one.
 *
 * The SpeakerStatus also lists layer 2 pools outside of this node's subnets, and other pools inside
 * them. They get no event here, because whether they're a problem depends on the other nodes and on
 * BGP. The code in lib/diagnosis/ decides that from the reports of all nodes.
 */
import { isDeepStrictEqual } from "node:util";
import type { Config, Pool } from "../../../lib/config/config.ts";
import { type EventRecorder, referenceTo } from "../../../lib/kube/event-recorder.ts";
import { type CustomResource, ipAddressPools, type Node } from "../../../lib/kube/objects.ts";
import {
  broadcastAddressesOf,
  formatIpAddress,
  type IpFamily,
  type IpRange,
  isIpv6,
  parseCidr,
  parseIpAddress,
  rangeContains,
  rangesOverlap,
  tryParseIpAddress,
} from "../../../lib/net/ip-address.ts";
import type { Clock, Timer } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import { describePoolWarning, warningOf } from "../../../lib/status/network-faults.ts";
import { MAX_REPORTS, type PoolWarning } from "../../../lib/status/speaker-status.ts";
import type { FromPacketThread } from "../../both-threads/thread-protocol.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import type { DefaultGateway } from "../../linux/network/routes.ts";
import { SysError } from "../../linux/sys-error.ts";
import { isWithin } from "../../state-machine/machine.ts";
import { isLinkLocal } from "../../wire/ipv6-multicast.ts";
import type { SpeakerStatusWriter } from "./writers/speaker-status.ts";

/**
 * Time between two checks of the pools, and between two events about a lasting problem. It's short
 * enough for the event recorder to raise the count of the last event instead of creating another.
 */
export const CHECK_INTERVAL_MS = 300_000;
/** Time between two checks while there is a warning, so that it ends soon after its cause. */
const RECHECK_MS = 30_000;
/** The most default gateways of each family to check. A node with BGP can have many. */
const MAX_GATEWAYS = 8;

/** The dependencies of `PoolWarnings`. */
export interface PoolWarningsOptions {
  readonly clock: Clock;
  readonly log: Logger;
  readonly recorder: Pick<EventRecorder, "event">;
  readonly reports: Pick<SpeakerStatusWriter, "update">;
  readonly pools: () => readonly CustomResource[];
  readonly ownNode: () => Node | undefined;
  /**
   * The default gateways, the best first.
   *
   * @throws SysError
   */
  readonly defaultGateways: (family: IpFamily) => readonly DefaultGateway[];
}

/** Compares the address pools with this node's addresses, subnets, and gateways. */
export class PoolWarnings {
  readonly #options: PoolWarningsOptions;
  #timer: Timer | undefined;
  #config: Config | undefined;
  /** This node's interfaces that can announce VIPs. */
  #interfaces: readonly NetworkInterface[] = [];
  /** The IPv4 addresses on the loopback interface. Linux answers ARP for them on any interface. */
  #onLoopback: readonly string[] = [];
  #warnings: readonly PoolWarning[] = [];
  #recordedAt: number | undefined;

  constructor(options: PoolWarningsOptions) {
    this.#options = options;
  }

  onThreadMessage(message: FromPacketThread): void {
    if (message.kind !== "started" && message.kind !== "interfaces") return;
    const usable = message.interfaces.filter((each) => each.usable && each.isHostOnly !== true);
    const { addresses = [] } = message.interfaces.find(({ name }) => name === "lo") ?? {};
    const onLoopback = addresses.map(({ address }) => address).filter((each) => !isIpv6(each));
    if (isDeepStrictEqual([usable, onLoopback], [this.#interfaces, this.#onLoopback])) return;
    this.#interfaces = usable;
    this.#onLoopback = onLoopback;
    this.recheck();
  }

  /** Checks the last configuration again. Call it when the addresses of this node have changed. */
  recheck(): void {
    if (this.#config !== undefined) this.checkPools(this.#config);
  }

  /** Checks the pools now, and then periodically until `stop` or the next call. */
  checkPools(config: Config): void {
    const { clock, reports } = this.#options;
    const warnings = this.#warningsOf(config).slice(0, MAX_REPORTS);
    const isNews = !isDeepStrictEqual(warnings, this.#warnings);
    if (isNews) reports.update({ poolWarnings: warnings });
    const others = this.#unlistedAddresses(config).slice(0, MAX_REPORTS);
    reports.update({ otherNodeAddresses: others.length > 0 ? others : undefined });
    if (isNews || !isWithin(CHECK_INTERVAL_MS, this.#recordedAt, clock.now())) {
      for (const warning of warnings) this.#record(warning);
      this.#recordedAt = clock.now();
    }
    this.#config = config;
    this.#warnings = warnings;

    const nextMs = warnings.length > 0 ? RECHECK_MS : CHECK_INTERVAL_MS;
    this.#timer?.cancel();
    this.#timer = clock.after(nextMs, () => this.checkPools(config));
  }

  stop(): void {
    this.#timer?.cancel();
    this.#config = undefined;
  }

  /** The addresses in the status of this node's Node. */
  #listedAddresses(): string[] {
    return (this.#options.ownNode()?.status?.addresses ?? [])
      .filter(({ type }) => type === "InternalIP" || type === "ExternalIP")
      .map(({ address }) => address);
  }

  /**
   * The addresses on this node's interfaces, which alone show a floating IP. One on the loopback
   * interface doesn't count if it's in a pool without an L2Advertisement, where ARP plays no part.
   */
  #configuredAddresses({ pools, l2Advertisements }: Config): string[] {
    const routed = [...pools.values()]
      .filter(({ name }) => l2Advertisements.every((each) => !each.pools.includes(name)))
      .flatMap(({ ranges }) => ranges);
    return [
      ...this.#interfaces.flatMap(({ addresses = [] }) => addresses.map(({ address }) => address)),
      ...this.#onLoopback.filter((address) => !routed.some((range) => contains(range, address))),
    ];
  }

  /** The addresses of this node that the controller can't see, except those that every host has. */
  #unlistedAddresses(config: Config): string[] {
    const listed = this.#listedAddresses();
    const isLocal = (text: string): boolean =>
      text.startsWith("127.") || isLinkLocal(parseIpAddress(text));
    return [...new Set(this.#configuredAddresses(config))].filter(
      (text) => !listed.includes(text) && !isLocal(text),
    );
  }

  #warningsOf(config: Config): PoolWarning[] {
    const own = [...this.#listedAddresses(), ...this.#configuredAddresses(config)];
    const subnets = this.#interfaces.flatMap(subnetsOf);
    return [
      ...poolsWith(own, config.pools, "NodeAddressInPool"),
      ...poolsWith(this.#gateways(), config.pools, "GatewayInPool"),
      ...poolsWithBroadcast(subnets, config.pools),
      ...poolsOutsideNetworks(config, this.#interfaces),
      ...poolsInsideNetworks(config, subnets),
    ];
  }

  #record(warning: PoolWarning): void {
    if (warning.reason === "PoolInsideNetwork" || warning.reason === "PoolOutsideNetwork") return;
    const { pools, recorder } = this.#options;
    const object = pools().find(({ metadata }) => metadata.name === warning.pool);
    if (object === undefined) return;
    const event = warningOf(describePoolWarning(warning, "this node"));
    recorder.event(referenceTo(ipAddressPools, object), event);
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

/** A warning for each of the addresses that a pool contains. */
function poolsWith(
  addresses: readonly string[],
  pools: ReadonlyMap<string, Pool>,
  reason: PoolWarning["reason"],
): PoolWarning[] {
  return [...new Set(addresses)].flatMap((text) => {
    const pool = pools.values().find(({ ranges }) => ranges.some((range) => contains(range, text)));
    if (pool === undefined) return [];
    return [{ pool: pool.name, reason, address: formatIpAddress(parseIpAddress(text)) }];
  });
}

function poolsWithBroadcast(
  subnets: readonly IpRange[],
  pools: ReadonlyMap<string, Pool>,
): PoolWarning[] {
  const addresses = broadcastAddressesOf(subnets);
  return poolsWith(addresses, pools, "BroadcastAddressInPool").filter(
    ({ pool, address }) => !(pools.get(pool)?.avoidBuggyIps === true && address.endsWith(".255")),
  );
}

/** The layer 2 pools with a range outside of all subnets. */
function poolsOutsideNetworks(
  { pools, l2Advertisements }: Config,
  interfaces: readonly NetworkInterface[],
): PoolWarning[] {
  const subnets = interfaces.flatMap(subnetsOf);
  const unnumbered = interfaces.filter((each) => subnetsOf(each).length === 0);
  return [...pools.values()].flatMap(({ name, ranges }): PoolWarning[] => {
    const advertisements = l2Advertisements.filter((each) => each.pools.includes(name));
    const named = advertisements.flatMap((each) => each.interfaces);
    // An L2Advertisement that names an interface without an address is meant for a VLAN in which
    // this node has no address, so the pool is in the right place.
    const isForVlan = unnumbered.some((each) => named.includes(each.name));
    const outside = ranges.find((range) => isOutside(range, subnets));
    if (outside === undefined || advertisements.length === 0 || isForVlan) return [];
    const address = formatIpAddress({ family: outside.family, value: outside.first });
    return [{ pool: name, reason: "PoolOutsideNetwork", address }];
  });
}

/**
 * The subnets of an interface, other than link-local ones. /32 and /128 addresses are skipped,
 * because they don't show which network the interface is in.
 */
function subnetsOf({ addresses = [] }: NetworkInterface): IpRange[] {
  return addresses
    .map(({ address, prefixLength }) => parseCidr(`${address}/${prefixLength}`))
    .filter(({ family, first, last }) => first !== last && !isLinkLocal({ family, value: first }));
}

/** The pools that overlap one of the networks, and that no L2Advertisement includes. */
function poolsInsideNetworks(
  { pools, l2Advertisements }: Config,
  networks: readonly IpRange[],
): PoolWarning[] {
  const announced = new Set(l2Advertisements.flatMap((advertisement) => advertisement.pools));
  return [...pools.values()].flatMap(({ name, ranges }): PoolWarning[] => {
    if (announced.has(name)) return [];
    for (const range of ranges) {
      const network = networks.find((each) => rangesOverlap(each, range));
      if (network === undefined) continue;
      const value = range.first > network.first ? range.first : network.first;
      const address = formatIpAddress({ family: range.family, value });
      return [{ pool: name, reason: "PoolInsideNetwork", address }];
    }
    return [];
  });
}

/** Whether the node has networks of the range's family, and none of them overlaps the range. */
function isOutside(range: IpRange, networks: readonly IpRange[]): boolean {
  const sameFamily = networks.filter(({ family }) => family === range.family);
  return sameFamily.length > 0 && !sameFamily.some((network) => rangesOverlap(network, range));
}

function contains(range: IpRange, text: string): boolean {
  // The status of a Node can contain any text.
  const address = tryParseIpAddress(text);
  return address !== undefined && rangeContains(range, address);
}
