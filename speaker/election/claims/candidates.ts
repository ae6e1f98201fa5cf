/** Decides which nodes are suitable for a group, as this node sees them, and which of them gets it. */
import { capOf, positionOf, successorOf } from "../../../lib/placement/placement.ts";
import type { Instant } from "../../machine.ts";
import type { Group, GroupTable } from "./group-table.ts";
import type { LocalStatus } from "./local-status.ts";
import { fitOf } from "./networks.ts";
import type { PeerLists } from "./peer-lists.ts";

/** Time after the first list of a speaker in which it gets its share of the groups. */
const JUST_STARTED_MS = 1000;

export interface CandidatesOptions {
  readonly node: string;
  readonly peers: PeerLists;
  readonly table: GroupTable;
  readonly status: LocalStatus;
}

export class Candidates {
  readonly #options: CandidatesOptions;
  /** Number of groups that each node leads, or gets in a handover. */
  readonly #loads = new Map<string, number>();

  constructor(options: CandidatesOptions) {
    this.#options = options;
  }

  /** Counts the group for the node that leads it, or that gets it in a handover. */
  setHeir(group: Group, heir: string | undefined): void {
    if (group.heir !== undefined) this.#loads.set(group.heir, this.#loadOf(group.heir) - 1);
    if (heir !== undefined) this.#loads.set(heir, this.#loadOf(heir) + 1);
    group.heir = heir;
  }

  /**
   * Number of the group's addresses that the node could announce if it took the group now or in a
   * moment. Addresses outside of its networks count less. The node can be this one.
   */
  reach(group: Group, node: string): number {
    const { peers, status, table } = this.#options;
    if (!group.scores.has(node)) return 0;
    const rows = [...group.rows.values()];
    const peer = peers.get(node);
    const isAble =
      node === this.#options.node
        ? status.ready && !status.stopping
        : peer?.isPresent === true && peer.isReady;
    const stations =
      node === this.#options.node ? table.stations : (peer?.list?.facts.stations ?? []);
    return isAble ? rows.reduce((sum, row) => sum + fitOf(stations, row), 0) : 0;
  }

  /**
   * The nodes that can take the group, in order of rank. Most nodes can announce all addresses of
   * the group. If no node can, those with the most addresses are suitable.
   */
  suitable(group: Group): string[] {
    const reaches = group.order.map((node) => this.reach(group, node));
    const most = reaches.reduce((one, other) => Math.max(one, other), 0);
    return most === 0 ? [] : group.order.filter((_, at) => reaches[at] === most);
  }

  /** Number of nodes that take the group before this one. Undefined if this node isn't suitable. */
  position(group: Group): number | undefined {
    const { node } = this.#options;
    const nodes = this.suitable(group);
    return nodes.includes(node)
      ? positionOf(node, this.#loadOf(node) >= this.#cap(nodes), { nodes, scores: group.scores })
      : undefined;
  }

  /** The other node that gets the group if this one gives it up. Undefined if there is none. */
  successor(group: Group): string | undefined {
    const suitable = this.suitable(group);
    const cap = this.#cap(suitable);
    // A speaker that is starting can't take addresses yet.
    const nodes = suitable.filter((node) => this.#options.peers.get(node)?.isAttended === true);
    return successorOf({ nodes, scores: group.scores }, (node) => this.#loadOf(node) >= cap);
  }

  /** The successor, if the user prefers it over this node. */
  preferred(group: Group): string | undefined {
    const to = this.successor(group);
    return to !== undefined &&
      (group.scores.get(to) ?? 0) > (group.scores.get(this.#options.node) ?? 0)
      ? to
      : undefined;
  }

  /** The first suitable node that ranks before this one. With `--failback rank`, it gets the group. */
  betterRanked(group: Group): string | undefined {
    const { node, peers } = this.#options;
    const first = this.suitable(group).find(
      (other) => other === node || peers.get(other)?.isAttended === true,
    );
    return first === node ? undefined : first;
  }

  /**
   * The first in rank, if its speaker has just started for the first time. Speakers that will start
   * count too, so the groups of a new installation move once at most.
   */
  newcomer(group: Group, now: Instant): string | undefined {
    const { peers } = this.#options;
    const suitable = new Set(this.suitable(group));
    const first = group.order.find(
      (other) => suitable.has(other) || peers.get(other)?.isExpected === true,
    );
    const peer = peers.get(first ?? "");
    return peer?.isAttended === true && now < peer.knownSince + JUST_STARTED_MS ? first : undefined;
  }

  /**
   * Number of groups from which a node has its share. Unsuitable nodes don't count, because they
   * can't take theirs.
   */
  #cap(suitable: readonly string[]): number {
    return capOf(this.#options.table.size, suitable.length);
  }

  #loadOf(node: string): number {
    return this.#loads.get(node) ?? 0;
  }
}
