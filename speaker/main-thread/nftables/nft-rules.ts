/**
 * Implements the two options that need nftables: connection draining, and VIPs that answer ping.
 * With draining, a VIP's new leader forwards the packets of older connections to the former leader.
 * The rules follow the leader election, and the election never waits for the rules.
 */
import type { Informer } from "../../../lib/kube/informer.ts";
import type { CustomResource } from "../../../lib/kube/objects.ts";
import type { CachedNode } from "../../../lib/kube/strip.ts";
import { familyOf, type IpFamily } from "../../../lib/net/ip-address.ts";
import type { AddressTable } from "../../../lib/placement/address-table.ts";
import { isNotReady } from "../../../lib/placement/object-info.ts";
import type { Clock, Timer } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import { leaderAmong } from "../../../lib/status/leader.ts";
import { describeNftablesProblem } from "../../../lib/status/nftables-problems.ts";
import { leaderStatus } from "../../../lib/status/parse-statuses.ts";
import {
  type DrainingVip,
  type NftablesFeature,
  type NftablesProblem,
  MAX_REPORTS,
  type SpeakerStatus,
} from "../../../lib/status/speaker-status.ts";
import type { FromPacketThread } from "../../both-threads/thread-protocol.ts";
import type { PeerInterface } from "../../election/messages/message.ts";
import { describeInterfaces, selectInterfaces } from "../../election/vip/interfaces.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import { serviceOf } from "../status/writers/leader-statuses.ts";
import { FormerLeaders } from "./former-leaders.ts";
import { addressesOf, nextHopsTo, interfaceWithoutNextHop } from "./next-hops.ts";
import type { Nftables } from "./nftables.ts";
import { NodePresence } from "./node-presence.ts";
import { RuleReconciler } from "./rule-reconciler.ts";
import { type DrainingMaps, drainingRules, type NextHop, pingRules } from "./rule-scripts.ts";

const FAMILIES = ["IPv4", "IPv6"] as const;
/**
 * How long changes are batched into one write, because VIPs move in bursts. Each write contains all
 * VIPs, so the time grows with their number.
 */
const BATCH_MS = { base: 5, perVip: 0.1 } as const;
/**
 * How long the VIPs of this node's previous speaker keep answering ping, counted from when the new
 * speaker can lead VIPs. The election needs that time to resume them: if all speakers restart
 * together, it sends ARP probes first. With more time, a node answers for longer for a VIP that it
 * doesn't get back.
 */
export const RESUME_TIMEOUT_MS = 10_000;

/** The settings and dependencies of `NftRules`. */
export interface NftRulesOptions {
  readonly node: string;
  readonly connectionDraining: boolean;
  readonly answerPing: boolean;
  readonly clock: Clock;
  readonly log: Logger;
  readonly nftables: Nftables;
  readonly table: Pick<AddressTable, "rows" | "row" | "addressesOf">;
  readonly nodes: Pick<Informer<CachedNode>, "list" | "get">;
  /** The ServiceL2Statuses of all nodes. */
  readonly leaders: Pick<Informer<CustomResource>, "list">;
  /** Whether this node has rules of kube-proxy. Undefined if the probe can't find out. */
  readonly hasKubeProxy: () => boolean | undefined;
  /** Receives the draining VIPs and the problems for the SpeakerStatus, whenever they change. */
  readonly report: (status: SpeakerStatus) => void;
}

/** The rules of one feature for one family. */
interface RuleSet {
  readonly feature: NftablesFeature;
  readonly family: IpFamily;
  readonly rules: RuleReconciler;
}

/** What the previous speaker of this node has left in the kernel. */
interface Inherited {
  readonly maps: readonly {
    readonly map: keyof DrainingMaps;
    readonly hops: ReadonlyMap<string, string>;
  }[];
  readonly led: readonly string[];
}

/** Keeps Herald's nftables rules on this node in line with the leaders of the VIPs. */
export class NftRules {
  readonly #options: NftRulesOptions;
  readonly #former = new FormerLeaders();
  readonly #presence: NodePresence;
  /**
   * The rule sets of the features that are on. Each is written in a transaction of its own, because
   * a kernel can support one feature or family and not another.
   */
  readonly #ruleSets: RuleSet[] = [];
  /**
   * What the previous speaker left in nftables. After a restart of the speaker, only the kernel
   * knows the former leaders.
   */
  readonly #inherited: Promise<Inherited>;
  readonly #settled = Promise.withResolvers<void>();
  /** The interfaces of the other nodes, as their speakers have published them. */
  readonly #published = new Map<string, readonly PeerInterface[]>();
  /** A cache for `nextHopsTo`, by family and node. */
  readonly #nextHops = new Map<string, ReadonlyMap<string, string>>();
  #interfaces: readonly NetworkInterface[] = [];
  /** This node's interfaces, in the form in which the election publishes them. */
  #own: readonly PeerInterface[] = [];
  /**
   * The VIPs that the previous speaker led. They keep answering ping while the election resumes
   * them: until this node loses them, or until `RESUME_TIMEOUT_MS` has passed.
   */
  #ledBefore = new Set<string>();
  #isSettled = false;
  #resumeTimer: Timer | undefined;
  #state: "new" | "restoring" | "running" | "stopped" = "new";
  #timer: Timer | undefined;
  #reported: string | undefined;
  #warnings = new Set<string>();

  constructor(options: NftRulesOptions) {
    this.#options = options;
    const { clock, nftables } = options;
    this.#presence = new NodePresence(clock, () => this.changed());
    this.#inherited = readInherited(options);
    for (const feature of ["connectionDraining", "answerPing"] as const) {
      if (!options[feature]) continue;
      for (const family of FAMILIES) {
        const onWritten = (): void => this.#report();
        const rules = new RuleReconciler({ clock, nftables, family, onWritten });
        this.#ruleSets.push({ feature, family, rules });
      }
    }
  }

  /** Stops writing rules. Those in the kernel stay for the next speaker, or until they expire. */
  stop(): void {
    this.#state = "stopped";
    this.#timer?.cancel();
    this.#resumeTimer?.cancel();
    for (const { rules } of this.#ruleSets) rules.stop();
  }

  /** Records what the packet thread reports about leaders, members, and interfaces. */
  onThreadMessage(message: FromPacketThread): void {
    switch (message.kind) {
      case "started":
      case "interfaces":
        this.#interfaces = message.interfaces;
        this.#own = describeInterfaces(message.interfaces).interfaces;
        break;
      case "memberInfo":
        this.#published.set(message.node, message.info.interfaces);
        break;
      case "settled":
        if (this.#state !== "stopped") this.#settle();
        break;
      case "tableApplied":
        if (this.#state === "new") void this.#restore();
        break;
      case "leads":
        this.#former.gained(message.address, message.previous);
        break;
      case "lost":
      case "blocked":
        this.#former.lost(message.address);
        this.#ledBefore.delete(message.address);
        break;
      case "member":
        // If a vanished node returns with a new speaker, it has booted, and has no connections.
        if (message.isRestarted === true && this.#presence.hasVanished(message.node)) {
          this.#former.keep((_, node) => node !== message.node);
        }
        this.#presence.onMember(message);
        break;
      default:
        return;
    }
    this.changed();
  }

  /** Schedules an update of the rules. Call it when a Node or a ServiceL2Status has changed. */
  changed(): void {
    if (this.#state !== "running") return;
    const batchMs = BATCH_MS.base + BATCH_MS.perVip * this.#former.latest.size;
    this.#timer ??= this.#options.clock.after(batchMs, () => {
      this.#timer = undefined;
      this.#reconcile();
    });
  }

  /** The VIPs that this node leads, and whose older connections it forwards to a former leader. */
  draining(): DrainingVip[] {
    const families = this.#inUse("connectionDraining")
      .filter(({ rules }) => rules.error === undefined)
      .map(({ family }) => family);
    return [...this.#former.latest]
      .filter(([vip]) => this.#former.led.has(vip) && families.includes(familyOf(vip)))
      .filter(([, node]) => !this.#presence.hasVanished(node))
      .filter(([vip, node]) => this.#undrainedInterface(vip, node) === undefined)
      .map(([address, formerLeader]) => ({ address, formerLeader }));
  }

  /** The number of packets that connection draining has forwarded, from the kernel's counters. */
  async forwardedPackets(): Promise<number> {
    const counts = await Promise.all(
      this.#inUse("connectionDraining").map(({ family }) =>
        this.#options.nftables.readCounter(family),
      ),
    );
    return counts.reduce((sum, count) => sum + count, 0);
  }

  /** Takes over the former leaders and the VIPs of the previous speaker, and starts to write. */
  async #restore(): Promise<void> {
    this.#state = "restoring";
    const { maps, led } = await this.#inherited;
    // The maps contain IP addresses. They can be turned into names of nodes only after the other
    // speakers have published their interfaces.
    if (maps.some(({ hops }) => hops.size > 0)) await this.#settled.promise;
    const names = new Map(
      this.#options.nodes.list().flatMap(({ metadata: { name } }) => {
        return this.#addressesOf(name).map((address) => [address, name]);
      }),
    );
    for (const { map, hops } of maps) {
      for (const [vip, address] of hops) {
        const node = names.get(address);
        if (node !== undefined && !this.#former[map].has(vip)) this.#former[map].set(vip, node);
      }
    }
    if (this.#state !== "restoring") return;
    this.#ledBefore = new Set(led);
    this.#state = "running";
    this.#reconcile();
  }

  #settle(): void {
    this.#isSettled = true;
    this.#settled.resolve();
    this.#resumeTimer = this.#options.clock.after(RESUME_TIMEOUT_MS, () => {
      this.#ledBefore.clear();
      this.changed();
    });
  }

  #reconcile(): void {
    const { table, nodes } = this.#options;
    this.#nextHops.clear();
    const exists = (name: string): boolean => nodes.get(name) !== undefined;
    for (const name of this.#published.keys()) if (!exists(name)) this.#published.delete(name);
    this.#presence.keep(exists);
    this.#readStatuses();
    this.#former.keep(
      (vip, node) => table.row(vip) !== undefined && this.#mayHaveConnections(node),
    );
    const families = new Set(table.rows().map(({ address }) => familyOf(address)));
    for (const { feature, family, rules } of this.#ruleSets) {
      if (families.has(family) || rules.isInUse) rules.set(this.#scriptFor(feature, family));
    }
    this.#report();
  }

  #readStatuses(): void {
    const { node: own, leaders, table } = this.#options;
    const penaltyOf = (node: string): number => (this.#presence.of(node) === "alive" ? 0 : 1);
    for (const [service, objects] of Map.groupBy(leaders.list(), serviceOf)) {
      const others = objects.map(leaderStatus).filter(({ node }) => node !== own);
      const leader = leaderAmong(others, penaltyOf);
      if (service === undefined || leader === undefined) continue;
      for (const vip of table.addressesOf(service)) this.#former.reported(vip, leader.node);
    }
  }

  /** Whether the node may still have connections, even if it doesn't answer at the moment. */
  #mayHaveConnections(name: string): boolean {
    const node = this.#options.nodes.get(name);
    if (node === undefined) return false;
    const state = this.#presence.of(name);
    // Nobody probes a node whose speaker has no pod any more, so only Kubernetes knows its state.
    return state === "alive" || (state !== "down" && !isNotReady(node));
  }

  #scriptFor(feature: NftablesFeature, family: IpFamily): string {
    const { led, latest, predecessor } = this.#former;
    const isOfFamily = (vip: string): boolean => familyOf(vip) === family;
    if (feature === "answerPing") {
      return pingRules(family, [...led.union(this.#ledBefore)].filter(isOfFamily));
    }
    const indexes = new Map(this.#interfaces.map(({ name, index }) => [name, index]));
    const nextHops = (nodes: ReadonlyMap<string, string>): NextHop[] =>
      [...nodes]
        .filter(([vip, node]) => isOfFamily(vip) && this.#presence.of(node) !== "suspended")
        .flatMap(([vip, node]) =>
          [...this.#nextHopsTo(node, family)].map(([name, address]) => {
            return { vip, interfaceIndex: indexes.get(name) ?? 0, address };
          }),
        );
    return drainingRules(family, { latest: nextHops(latest), predecessor: nextHops(predecessor) });
  }

  #addressesOf(name: string): string[] {
    const node = this.#options.nodes.get(name);
    return node === undefined ? [] : addressesOf(node, this.#published.get(name));
  }

  #nextHopsTo(node: string, family: IpFamily): ReadonlyMap<string, string> {
    const key = `${family} ${node}`;
    const known = this.#nextHops.get(key);
    if (known !== undefined) return known;
    const addresses = this.#addressesOf(node).filter((address) => familyOf(address) === family);
    const nextHops = nextHopsTo(addresses, this.#own);
    this.#nextHops.set(key, nextHops);
    return nextHops;
  }

  /** An interface on which this node would announce the VIP, but can't reach its former leader. */
  #undrainedInterface(vip: string, formerLeader: string): string | undefined {
    const { table, node: own } = this.#options;
    const candidate = table.row(vip)?.candidates.find(({ node }) => node === own);
    if (candidate === undefined) return undefined;
    const selection = selectInterfaces(this.#own, vip, candidate.interfaces ?? "all");
    return interfaceWithoutNextHop(selection, this.#nextHopsTo(formerLeader, familyOf(vip)));
  }

  #inUse(feature: NftablesFeature): RuleSet[] {
    return this.#ruleSets.filter((set) => set.feature === feature && set.rules.isInUse);
  }

  #report(): void {
    const { node, log, report } = this.#options;
    const firewallProblems = this.#problems();
    const status = { draining: this.draining().slice(0, MAX_REPORTS), firewallProblems };
    const text = JSON.stringify(status);
    if (text === this.#reported) return;
    this.#reported = text;
    report(status);
    const warnings = firewallProblems.map((problem) => {
      const { message, nextStep } = describeNftablesProblem(node, problem);
      return `${message} ${nextStep}`;
    });
    const before = this.#warnings;
    this.#warnings = new Set(warnings);
    for (const msg of this.#warnings.difference(before)) log.warn("firewallProblem", { msg });
  }

  #problems(): NftablesProblem[] {
    const problems = this.#ruleSets.flatMap(({ feature, rules: { error } }): NftablesProblem[] =>
      error === undefined ? [] : [{ feature, reason: "NftablesFailed", detail: error }],
    );
    const feature = "connectionDraining";
    const ruleSets = this.#inUse(feature);
    if (ruleSets.length > 0 && this.#options.hasKubeProxy() === false) {
      problems.push({ feature, reason: "NoKubeProxy" });
    }
    for (const { family } of this.#isSettled ? ruleSets : []) {
      const detail = this.#missingAddress(family);
      if (detail !== undefined) problems.push({ feature, reason: "NoNodeAddress", detail });
    }
    return problems;
  }

  #missingAddress(family: IpFamily): string | undefined {
    for (const [vip, node] of this.#former.latest) {
      const name = familyOf(vip) === family ? this.#undrainedInterface(vip, node) : undefined;
      if (name !== undefined) return `${family} address of ${node} in a subnet of ${name}`;
    }
    return undefined;
  }
}

/**
 * Reads what the previous speaker has left in nftables. This runs while the informers sync, so that
 * it doesn't delay the first write.
 */
async function readInherited(options: NftRulesOptions): Promise<Inherited> {
  const { nftables, connectionDraining, answerPing } = options;
  const names = connectionDraining ? (["latest", "predecessor"] as const) : [];
  const maps = FAMILIES.flatMap((family) =>
    names.map(async (map) => ({ map, hops: await nftables.readMap(family, map) })),
  );
  const led = answerPing ? FAMILIES.map((family) => nftables.readLedVips(family)) : [];
  return { maps: await Promise.all(maps), led: (await Promise.all(led)).flat() };
}
