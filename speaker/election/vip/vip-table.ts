/**
 * The election's copy of the address table. A row has one address and the nodes that may lead it.
 * The rows of addresses that must move together form one `Vip`.
 */

import type { AddressRow } from "../../../lib/placement/address-table.ts";
import type { Candidate } from "../../../lib/placement/eligibility.ts";
import type { InterfaceNames } from "../../../lib/placement/interface-match.ts";
import { rank } from "../../../lib/placement/rank.ts";

/** The nodes that may lead a VIP, with an index by name. Most VIPs share one such list. */
interface CandidateList {
  readonly list: readonly Candidate[];
  readonly byNode: ReadonlyMap<string, Candidate>;
}

/** The candidates of a VIP that have a speaker, sorted by MetalLB's hash. */
export interface RankOrder {
  /** The nodes with a speaker for which this order was computed. */
  readonly speakers: readonly string[];
  readonly nodes: readonly string[];
  /** The index of each node in `nodes`. */
  readonly ranks: ReadonlyMap<string, number>;
}

/**
 * The most lists of candidates that are remembered, so that VIPs can share them. Beyond it, the
 * cache starts over, so that outdated lists don't pile up. With too few, more VIPs get a copy of
 * their own, which costs memory.
 */
const MAX_LISTS = 64;

const NOBODY: CandidateList = { list: [], byNode: new Map() };

/** One VIP, or several that must be on the same node, such as those of a dual-stack Service. */
export class Vip {
  /** The first address of the group. */
  readonly name: string;
  readonly rows = new Map<string, AddressRow>();
  /** The node that leads the VIP, or that led it last. */
  lastLeader: string | undefined;
  /**
   * The highest term that any leader has had. A dead member's claims are gone, but the member
   * may return with them, so a new term must be higher.
   */
  lastTerm = 0;
  /** During a migration: the node on which MetalLB announces the VIP, according to its status. */
  metalLbNode: string | undefined;
  #candidates = NOBODY;
  #order: RankOrder | undefined;

  constructor(name: string) {
    this.name = name;
  }

  /**
   * Ranks the candidates among `speakers`. Each costs a hash, and a cluster can have far more
   * nodes than speakers.
   */
  orderAmong(speakers: readonly string[]): RankOrder {
    if (this.#order?.speakers !== speakers) {
      const candidates = speakers.flatMap((node) => this.candidateOf(node) ?? []);
      const nodes = rank(this.name, candidates);
      const ranks = new Map(nodes.map((node, index) => [node, index]));
      this.#order = { speakers, nodes, ranks };
    }
    return this.#order;
  }

  candidateOf(node: string): Candidate | undefined {
    return this.#candidates.byNode.get(node);
  }

  /**
   * The interfaces that the user names for the node. A leader that is no longer a candidate uses
   * those of the first candidate.
   */
  interfacesOf(node: string): InterfaceNames {
    return (this.candidateOf(node) ?? this.#candidates.list[0])?.interfaces ?? "all";
  }

  /** Frees the memory of the cached order. Most VIPs stay on their node, and rarely need it. */
  forgetOrder(): void {
    this.#order = undefined;
  }

  /** Adds or replaces a row. All rows of a group have the same candidates. */
  setRow(row: AddressRow, candidates: CandidateList): void {
    this.rows.set(row.address, row);
    this.metalLbNode = row.metalLbNode;
    this.#candidates = candidates;
    this.forgetOrder();
  }
}

/** All VIPs, by the name of their group and by each of their addresses. */
export class VipTable {
  readonly #byName = new Map<string, Vip>();
  readonly #byAddress = new Map<string, Vip>();
  /**
   * The shared lists, by their JSON text. With a thousand nodes, a separate list for each row would
   * need a gigabyte.
   */
  readonly #candidates = new Map<string, CandidateList>();
  /** Rows in one message from the main thread share a list, so each list is looked up only once. */
  readonly #received = new WeakMap<readonly Candidate[], CandidateList>();

  all(): MapIterator<Vip> {
    return this.#byName.values();
  }

  named(name: string): Vip | undefined {
    return this.#byName.get(name);
  }

  of(address: string): Vip | undefined {
    return this.#byAddress.get(address);
  }

  /**
   * Adds or changes a row. Returns the VIPs that have changed. If the row has changed its group,
   * its former VIP comes first, and may have no rows left.
   */
  upsert(row: AddressRow): Vip[] {
    const isMoved = this.#byAddress.get(row.address)?.name !== row.group;
    const before = isMoved ? this.remove(row.address) : undefined;
    const vip = this.#byName.get(row.group) ?? new Vip(row.group);
    this.#byName.set(vip.name, vip);
    this.#byAddress.set(row.address, vip);
    const candidates = this.#received.get(row.candidates) ?? this.#indexed(row.candidates);
    this.#received.set(row.candidates, candidates);
    vip.setRow({ ...row, candidates: candidates.list }, candidates);
    return before === undefined ? [vip] : [before, vip];
  }

  /** Removes a row. Returns the row's VIP, which may have no rows left. */
  remove(address: string): Vip | undefined {
    const vip = this.#byAddress.get(address);
    this.#byAddress.delete(address);
    vip?.rows.delete(address);
    if (vip?.rows.size === 0) this.#byName.delete(vip.name);
    return vip;
  }

  #indexed(list: readonly Candidate[]): CandidateList {
    const content = JSON.stringify(list);
    const indexed = this.#candidates.get(content) ?? {
      list,
      byNode: new Map(list.map((candidate) => [candidate.node, candidate])),
    };
    if (this.#candidates.size >= MAX_LISTS) this.#candidates.clear();
    this.#candidates.set(content, indexed);
    return indexed;
  }
}
