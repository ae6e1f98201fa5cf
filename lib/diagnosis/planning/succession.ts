/**
 * Predicts which node leads an address next. The rules are those of the speakers, in
 * `lib/placement/placement.ts`.
 */
import type { AddressRow } from "../../placement/address-table.ts";
import type { Candidate } from "../../placement/eligibility.ts";
import { capOf, successorOf } from "../../placement/placement.ts";
import { rank } from "../../placement/rank.ts";
import type { ClusterView } from "../cluster/cluster-view.ts";

/** The candidates that can take an address now. */
interface Able {
  readonly able: readonly Candidate[];
  readonly scores: ReadonlyMap<string, number>;
}

export class Succession {
  readonly #ready: ReadonlySet<string>;
  readonly #groups: number;
  /** Number of groups that each node leads. */
  readonly #loads = new Map<string, number>();
  readonly #known = new Map<readonly Candidate[], Able>();

  /** @param away nodes that can't take an address, in addition to those without a ready speaker */
  constructor({ cluster, table, leaders }: ClusterView, away: ReadonlySet<string> = new Set()) {
    this.#ready = new Set([...cluster.parts.speakers.ready].filter((node) => !away.has(node)));
    this.#groups = new Set(table.rows().map(({ group }) => group)).size;
    for (const leader of leaders.values()) this.#add(leader, 1);
  }

  /** The backup: the node that takes over the group from `leader`. Undefined if there is none. */
  next(
    { group, candidates, order: own }: Pick<AddressRow, "group" | "candidates" | "order">,
    leader: string,
  ): string | undefined {
    const { able, scores } = this.#able(candidates);
    const order = own?.filter((node) => scores.has(node)) ?? rank(group, able);
    const cap = capOf(this.#groups, able.length - Number(scores.has(leader)));
    return successorOf(
      { nodes: order.filter((node) => node !== leader), scores },
      (node) => (this.#loads.get(node) ?? 0) >= cap,
    );
  }

  /** The first of the candidates that can take the group, whatever else they lead. */
  first({ group, candidates }: Pick<AddressRow, "group" | "candidates">): string | undefined {
    return rank(group, this.#able(candidates).able)[0];
  }

  /** Names of the candidates that can take the group, sorted. */
  namesOf({ candidates }: Pick<AddressRow, "candidates">): readonly string[] {
    return this.#able(candidates).able.map(({ node }) => node);
  }

  /** Counts a move, so that later predictions consider it. */
  moved(from: string, to: string | undefined): void {
    this.#add(from, -1);
    if (to !== undefined) this.#add(to, 1);
  }

  /** Most Services have the same list of candidates, as the same object. */
  #able(candidates: readonly Candidate[]): Able {
    const known = this.#known.get(candidates);
    if (known !== undefined) return known;
    const able = candidates.filter(({ node }) => this.#ready.has(node));
    const made = { able, scores: new Map(able.map(({ node, score }) => [node, score])) };
    this.#known.set(candidates, made);
    return made;
  }

  #add(node: string, change: number): void {
    this.#loads.set(node, (this.#loads.get(node) ?? 0) + change);
  }
}
