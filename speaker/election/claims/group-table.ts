/**
 * The rows of the table by group, and the interfaces of this node. All addresses of a group have
 * the same leader. The name of a group is its first address, so it changes when another address
 * becomes the first one.
 */
import type { Candidate } from "../../../lib/placement/eligibility.ts";
import { hasOtherScores } from "../../../lib/placement/placement.ts";
import { rank } from "../../../lib/placement/rank.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import type { Instant } from "../../machine.ts";
import type { AddressRow, LeadReason, PeerInterface } from "./claims-protocol.ts";
import { stationsFor, stationsOf } from "./networks.ts";

/** A group that this node can take if no other node does. */
export interface Vacancy {
  readonly since: Instant;
  /** Time in which another node probably takes the group. */
  readonly holdMs: number;
  readonly reason: LeadReason;
}

const NOBODY: readonly Candidate[] = [];

export class Group {
  readonly name: string;
  readonly rows = new Map<string, AddressRow>();
  /** The node with the best claim. */
  leader: string | undefined;
  /** The previous leader, if there is none now. */
  lostLeader: string | undefined;
  /** The node that gets the group from its leader. Otherwise the leader itself. */
  heir: string | undefined;
  vacancy: Vacancy | undefined;
  /** When this node took the group without a handover. */
  takenAt: Instant = -Infinity;
  /** This node took it as its first leader, less than `YOUNG_MS` ago. */
  isYoung = false;
  /** A machine answered only after this node had taken the group. */
  answersLate = false;
  /** When this node last announced the group again because of another host. */
  defendedAt: Instant = -Infinity;
  /** The user changed the preferences of the nodes, and the leader hasn't reacted yet. */
  hasNewPreferences = false;
  #candidates = NOBODY;
  #order: readonly string[] | undefined;
  /** Something asked for the order since this was last set to false. Then the candidates cost time. */
  isRanked = false;

  constructor(name: string) {
    this.name = name;
  }

  /** The preference score of each candidate. */
  get scores(): ReadonlyMap<string, number> {
    return scoresOf(this.#candidates);
  }

  /** Next hops have an order of their own. That of Services follows from their addresses. */
  get isNextHop(): boolean {
    return this.rows.values().next().value?.order !== undefined;
  }

  /**
   * All candidates in order of rank. Unsuitable ones are skipped later, so the order of the others
   * stays the same.
   */
  get order(): readonly string[] {
    this.isRanked = true;
    this.#order ??= this.rows.values().next().value?.order ?? rank(this.name, this.#candidates);
    return this.#order;
  }

  /** Frees the memory of an order that isn't needed soon. Most groups stay on their node. */
  forgetOrder(): void {
    this.#order = undefined;
  }

  /** Takes the candidates from the rows, which all have the same ones. */
  refresh(): void {
    const [first] = this.rows.values();
    const candidates = first?.candidates ?? [];
    if (candidates === this.#candidates) return;
    this.hasNewPreferences ||= prefersOthers(this.#candidates, candidates);
    this.#candidates = candidates;
    this.#order = undefined;
  }
}

export class GroupTable {
  /** Also those of the ports of a bond, because balance-alb writes them into ARP frames. */
  #ownMacs: ReadonlySet<string> = new Set();
  readonly #groups = new Map<string, Group>();
  readonly #groupOf = new Map<string, Group>();
  /** Undefined until the interfaces are known. */
  #usable: readonly NetworkInterface[] | undefined;
  #stations: readonly PeerInterface[] = [];

  get usable(): readonly NetworkInterface[] {
    return this.#usable ?? [];
  }

  /** The usable interfaces, as other nodes know them. */
  get stations(): readonly PeerInterface[] {
    return this.#stations;
  }

  isOwnMac(mac: string): boolean {
    return this.#ownMacs.has(mac);
  }

  /** A usable interface isn't usable any more. */
  wouldLose(interfaces: readonly NetworkInterface[]): boolean {
    return this.usable.some(
      ({ index, mac }) =>
        !interfaces.some((fact) => fact.index === index && fact.mac === mac && fact.usable),
    );
  }

  get size(): number {
    return this.#groups.size;
  }

  group(name: string): Group | undefined {
    return this.#groups.get(name);
  }

  /** The group that contains the address. */
  groupOf(address: string): Group | undefined {
    return this.#groupOf.get(address);
  }

  groups(): IterableIterator<Group> {
    return this.#groups.values();
  }

  /** Adds or changes a row. Returns the groups to check. */
  upsert(row: AddressRow): Group[] {
    const before = this.#groupOf.get(row.address);
    const group = this.#groups.get(row.group) ?? new Group(row.group);
    this.#groups.set(group.name, group);
    this.#groupOf.set(row.address, group);
    group.rows.set(row.address, row);
    if (before === undefined || before === group) return [group];
    this.#leave(before, row.address);
    return [before, group];
  }

  /** Removes the row of an address. Returns the group to check. */
  remove(address: string): Group | undefined {
    const group = this.#groupOf.get(address);
    this.#groupOf.delete(address);
    if (group !== undefined) this.#leave(group, address);
    return group;
  }

  /** Updates the interfaces. Returns true if a usable one was added, removed, or changed. */
  setInterfaces(interfaces: readonly NetworkInterface[]): boolean {
    const usable = interfaces.filter((candidate) => candidate.usable);
    this.#ownMacs = new Set(
      interfaces.filter((each) => each.usable || each.reason === "enslaved").map(({ mac }) => mac),
    );
    if (this.#usable !== undefined && JSON.stringify(usable) === JSON.stringify(this.#usable)) {
      return false;
    }
    this.#usable = usable;
    this.#stations = stationsOf(usable);
    return true;
  }

  /** The interfaces on which this node can announce the address. */
  usableFor(row: AddressRow): readonly NetworkInterface[] {
    const names = new Set(stationsFor(this.#stations, row).stations.map(({ name }) => name));
    return this.usable.filter(({ name }) => names.has(name));
  }

  /** True if this node can announce at least one address of the group. */
  canAnnounce({ rows }: Group): boolean {
    return [...rows.values()].some((row) => this.usableFor(row).length > 0);
  }

  #leave(group: Group, address: string): void {
    group.rows.delete(address);
    if (group.rows.size === 0) this.#groups.delete(group.name);
  }
}

/**
 * By list of candidates: the rows of one message share their lists. With a thousand nodes, a map
 * for each row would need a gigabyte.
 */
const knownScores = new WeakMap<readonly Candidate[], ReadonlyMap<string, number>>();

function scoresOf(candidates: readonly Candidate[]): ReadonlyMap<string, number> {
  const known = knownScores.get(candidates);
  if (known !== undefined) return known;
  const scores = new Map(candidates.map(({ node, score }) => [node, score]));
  knownScores.set(candidates, scores);
  return scores;
}

/**
 * The last comparison. With a thousand nodes, a change of them changes the candidates of thousands
 * of groups alike.
 */
let compared:
  | {
      readonly before: readonly Candidate[];
      readonly after: readonly Candidate[];
      readonly result: boolean;
    }
  | undefined;

function prefersOthers(before: readonly Candidate[], after: readonly Candidate[]): boolean {
  if (compared?.before !== before || compared.after !== after) {
    compared = { before, after, result: hasOtherScores(scoresOf(before), scoresOf(after)) };
  }
  return compared.result;
}

export function sameInterfaces(
  a: readonly NetworkInterface[],
  b: readonly NetworkInterface[],
): boolean {
  if (a === b) return true;
  return (
    a.length === b.length &&
    a.every(
      (fact, index) =>
        fact.index === b[index]?.index &&
        fact.mac === b[index]?.mac &&
        fact.name === b[index]?.name,
    )
  );
}
