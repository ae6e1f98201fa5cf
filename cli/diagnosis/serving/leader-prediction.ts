/** Predicts which node leads a VIP, with the same priorities as the speakers' election. */

import type { ClusterInfo } from "../../../lib/diagnosis/cluster/cluster-info.ts";
import { parseIpAddress } from "../../../lib/net/ip-address.ts";
import type { AddressGroup } from "../../../lib/placement/address-table.ts";
import type { Candidate } from "../../../lib/placement/eligibility.ts";
import { INTERFACE_SCORES } from "../../../lib/placement/interface-match.ts";
import {
  comparePriorities,
  decidingKey,
  type OrderOptions,
  type Priority,
  type PriorityKey,
} from "../../../lib/placement/order.ts";
import { rank } from "../../../lib/placement/rank.ts";
import { interfaceScoreOf, type ParsedVip } from "./interface-scores.ts";

/** A node that would take a VIP from another one, and the key of the priority that decides. */
export interface Preemption {
  readonly by: string;
  readonly key: PriorityKey;
}

/** The election for one group of addresses. */
export class LeaderPrediction {
  readonly #group: Omit<AddressGroup, "services">;
  readonly #cluster: ClusterInfo;
  readonly #leader: string | undefined;
  readonly #vips: readonly ParsedVip[];
  readonly #options: OrderOptions;
  #contenders: ReadonlyMap<string, Priority> | undefined;
  #ranks: ReadonlyMap<string, number> | undefined;
  #firstBackup: Priority | undefined;

  /** @param leader the node that leads the group now */
  constructor(group: Omit<AddressGroup, "services">, cluster: ClusterInfo, leader?: string) {
    this.#group = group;
    this.#cluster = cluster;
    this.#leader = leader;
    this.#vips = group.addresses.map((text) => ({ text, ip: parseIpAddress(text) }));
    this.#options = {
      isSticky: cluster.parts.speakers.failback === "sticky",
      rankOf: (node) => {
        this.#ranks ??= new Map(rank(group.name, group.candidates).map((each, at) => [each, at]));
        return this.#ranks.get(node) ?? Infinity;
      },
    };
  }

  /** Whether `winner` finds a node. It's much faster. */
  get hasWinner(): boolean {
    return this.#group.candidates.some((each) => this.#runs(each) && this.#scoreOf(each) !== 0);
  }

  /** The node that ends up with the group: its leader, unless that has to yield. */
  get winner(): string | undefined {
    const all = this.#priorities;
    const present = all.get(this.#leader ?? "");
    // The leader goes first, so that no tie between two backups needs their hashes.
    const leader = present === undefined ? [] : [{ ...present, isLeader: true }];
    const backups = [...all.values()].filter((each) => each !== present);
    return this.#firstOf([...leader, ...backups])?.node;
  }

  /** The candidates that have a speaker and an interface for the group, sorted by name. */
  get contenders(): string[] {
    return [...this.#priorities.keys()];
  }

  /**
   * Whether the node is in the subnet of a VIP. Undefined if its speaker doesn't report that.
   *
   * @param only limits the question to this VIP of the group
   */
  isInSubnet(node: string | undefined, only?: string): boolean | undefined {
    const candidate = this.#group.candidates.find((each) => each.node === node);
    const vips = this.#vips.filter(({ text }) => text === (only ?? text));
    const score = candidate && interfaceScoreOf(candidate, vips, this.#cluster);
    return score === undefined ? undefined : score >= INTERFACE_SCORES.inSubnet;
  }

  /** Who would take the group from this contender if it led. Undefined if it would keep it. */
  preemptionOf(node: string): Preemption | undefined {
    const own = this.#priorities.get(node);
    const first = (this.#firstBackup ??= this.#firstOf([...this.#priorities.values()]));
    if (own === undefined || first === undefined || first === own) return undefined;
    const leader = { ...own, isLeader: true };
    if (comparePriorities(leader, first, this.#options) < 0) return undefined;
    return { by: first.node, key: decidingKey(leader, first, this.#options) };
  }

  /** The priority of each contender as a backup. */
  get #priorities(): ReadonlyMap<string, Priority> {
    if (this.#contenders !== undefined) return this.#contenders;
    const running = this.#group.candidates.filter((each) => this.#runs(each));
    const scores = running.map((each) => this.#scoreOf(each));
    // A node that reports no interfaces is probably in the same networks as the others.
    const best = Math.max(1, ...scores.map((score) => score ?? 0));
    const assumed = Math.min(best, INTERFACE_SCORES.inSubnet * this.#vips.length);
    const priorities = running.map((candidate, index) => ({
      interfaceScore: scores[index] ?? assumed,
      isReady: !this.#cluster.parts.notReady.has(candidate.node),
      isLeader: false,
      ...candidate,
    }));
    const usable = priorities.filter(({ interfaceScore }) => interfaceScore > 0);
    this.#contenders = new Map(usable.map((each) => [each.node, each]));
    return this.#contenders;
  }

  #runs({ node }: Candidate): boolean {
    // A leader keeps its VIPs while its speaker restarts.
    return node === this.#leader || this.#cluster.parts.speakers.ready.has(node);
  }

  #scoreOf(candidate: Candidate): number | undefined {
    return interfaceScoreOf(candidate, this.#vips, this.#cluster);
  }

  #firstOf(priorities: readonly Priority[]): Priority | undefined {
    if (priorities.length === 0) return undefined;
    return priorities.reduce((a, b) => (comparePriorities(a, b, this.#options) < 0 ? a : b));
  }
}
