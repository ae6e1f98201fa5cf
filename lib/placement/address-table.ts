/**
 * The table of VIPs that the leader election works on. It stores one Announcement per Service, and
 * computes one row per VIP from them. A change of a Service changes only the rows of its group.
 *
 * A *group* has all addresses that must move together: those of a Service, those of all Services
 * that share one of them, and so on. Its name is its first address (IPv4 before IPv6). All its rows
 * have the same candidates: the nodes that may announce any of its Services, each with its highest
 * score and the interfaces of all. A node that can't serve all of the Services gets a
 * `servingPenalty`, unless no node does better. It's still a backup, so that one Service doesn't
 * go down with the pods of another.
 *
 * An address that a Service has gained joins its group only after a check for conflicts, so that a
 * conflict can't stop the other address. Until then, it's a group of its own.
 */
import { compareText } from "../compare-text.ts";
import { compareIpAddresses, parseIpAddress } from "../net/ip-address.ts";
import { isSameExcept } from "../same-fields.ts";
import type { ClientSample } from "./client-sample.ts";
import {
  type Announcement,
  type Candidate,
  joinInterfaces,
  withoutPreferredNode,
  withPreferredNode,
} from "./eligibility.ts";
import { servingPenaltiesOf } from "./serving-penalty.ts";

/** A VIP, and the nodes that may announce it. */
export interface AddressRow {
  /** The address as canonical text (RFC 5952). */
  readonly address: string;
  /**
   * Name of the group of addresses that move together: the first address of the group as canonical
   * text. The rank depends on it.
   */
  readonly group: string;
  /**
   * Nodes that may announce the address. Doesn't have to contain this node. The same on every node
   * that sees the same state of the cluster.
   */
  readonly candidates: readonly Candidate[];
  /** Typical client traffic, for a Service on the address that this node serves. */
  readonly sample?: ClientSample | undefined;
  /** During a migration from MetalLB: the leader according to MetalLB's ServiceL2Status. */
  readonly metalLbNode?: string | undefined;
  /**
   * Whether the controller would give the Services other IPs if another host turns out to use this
   * one. That matters only until the first election, so a row doesn't count as changed when only
   * this flag changes.
   */
  readonly isReplaceable?: boolean;
}

/** Addresses that move together. */
export interface AddressGroup {
  /** The same as `AddressRow.group`. */
  readonly name: string;
  /** The addresses as canonical text, sorted. */
  readonly addresses: readonly string[];
  /** Keys of the Services that have one of the addresses, sorted. */
  readonly services: readonly string[];
  readonly candidates: readonly Candidate[];
}

/** The rows that one call of `AddressTable.apply` has added, changed, or removed. */
export interface TableDelta {
  readonly upsert: readonly AddressRow[];
  /** The addresses of the removed rows, as canonical text. */
  readonly remove: readonly string[];
}

/**
 * A change of one Service: its key ("namespace/name"), and its new announcement, or undefined if
 * it's no longer announced.
 */
export type TableChange = readonly [key: string, announcement: Announcement | undefined];

/**
 * The VIPs that a speaker knows, each with the nodes that may lead it. The rows are updated
 * incrementally as Services change.
 */
export class AddressTable {
  readonly #services = new Map<string, Announcement>();
  readonly #servicesByAddress = new Map<string, Set<string>>();
  /** For each address that has yet to pass its check, the Services that have gained it. */
  readonly #servicesByCheck = new Map<string, Set<string>>();
  readonly #rows = new Map<string, AddressRow>();
  readonly #node: string | undefined;

  /**
   * Creates an empty table for the node with this name. Only `AddressRow.sample` depends on the
   * node.
   */
  constructor(node?: string) {
    this.#node = node;
  }

  /** All rows, in no particular order. */
  rows(): AddressRow[] {
    return [...this.#rows.values()];
  }

  row(address: string): AddressRow | undefined {
    return this.#rows.get(address);
  }

  /** The row of a Service's first address. Undefined if the Service isn't announced. */
  firstRowOf(key: string): AddressRow | undefined {
    const [address] = this.addressesOf(key);
    return address === undefined ? undefined : this.row(address);
  }

  /** The group of a Service's addresses. Undefined if the Service isn't announced. */
  groupOf(key: string): AddressGroup | undefined {
    const row = this.firstRowOf(key);
    if (row === undefined) return undefined;
    const { addresses, members } = this.#connectedTo(row.address, new Set());
    return {
      name: row.group,
      addresses: addresses.sort(compareText),
      services: [...members].sort(compareText),
      candidates: row.candidates,
    };
  }

  /** Canonical addresses of a Service, or [] if it isn't announced. Key: "namespace/name". */
  addressesOf(key: string): readonly string[] {
    return this.#services.get(key)?.addresses ?? [];
  }

  announcementOf(key: string): Announcement | undefined {
    return this.#services.get(key);
  }

  /** Keys of the Services that have the address, sorted. */
  servicesOf(address: string): readonly string[] {
    const indexes = [this.#servicesByAddress, this.#servicesByCheck];
    return indexes.flatMap((index) => [...(index.get(address) ?? [])]).sort(compareText);
  }

  /** Keys of all Services in the table. */
  serviceKeys(): IterableIterator<string> {
    return this.#services.keys();
  }

  /** Applies changes of Services, and returns the rows that changed. */
  apply(changes: Iterable<TableChange>): TableDelta {
    const touched = new Set<string>();
    for (const [key, announcement] of changes) {
      if (isSameExcept(this.#services.get(key), announcement, "isReplaceable")) continue;
      for (const each of [this.#services.get(key), announcement]) {
        for (const address of each?.addresses ?? []) touched.add(address);
        if (each?.toCheck !== undefined) touched.add(each.toCheck.address);
      }
      this.#replace(key, announcement);
    }
    const upsert: AddressRow[] = [];
    const remove: string[] = [];
    const done = new Set<string>();
    for (const start of touched) {
      if (done.has(start)) continue;
      const isInGroup = this.#servicesByAddress.has(start);
      const rows = isInGroup ? this.#groupRows(start, done) : this.#rowsToCheck(start);
      if (rows.length === 0 && this.#rows.delete(start)) remove.push(start);
      for (const row of rows) {
        if (isSameExcept(this.#rows.get(row.address), row, "isReplaceable")) continue;
        this.#rows.set(row.address, row);
        upsert.push(row);
      }
    }
    return {
      upsert: upsert.sort((a, b) => compareText(a.address, b.address)),
      remove: remove.sort(compareText),
    };
  }

  #replace(key: string, announcement: Announcement | undefined): void {
    for (const [index, address] of this.#entriesOf(this.#services.get(key))) {
      const keys = index.get(address);
      keys?.delete(key);
      if (keys?.size === 0) index.delete(address);
    }
    if (announcement === undefined) this.#services.delete(key);
    else this.#services.set(key, announcement);
    for (const [index, address] of this.#entriesOf(announcement)) {
      index.set(address, (index.get(address) ?? new Set<string>()).add(key));
    }
  }

  /** Each address of the announcement, with the index that it belongs in. */
  *#entriesOf(
    announcement: Announcement | undefined,
  ): Iterable<[Map<string, Set<string>>, string]> {
    const { addresses = [], toCheck } = announcement ?? {};
    for (const address of addresses) yield [this.#servicesByAddress, address];
    if (toCheck !== undefined) yield [this.#servicesByCheck, toCheck.address];
  }

  /**
   * The row of a gained address, if it is one. It prefers the leader of the Service's other
   * address, so that nothing moves when the two join.
   */
  #rowsToCheck(address: string): AddressRow[] {
    const [key = ""] = this.servicesOf(address);
    const announcement = this.#services.get(key);
    if (announcement === undefined) return [];
    const unpinned = withoutPreferredNode(announcement.candidates);
    const candidates = withPreferredNode(unpinned, announcement.toCheck?.leader);
    const sample = this.#sampleOf(address);
    return [{ address, group: address, candidates, sample, isReplaceable: true }];
  }

  /** The addresses and Services of the group that contains `start`. Adds the former to `done`. */
  #connectedTo(start: string, done: Set<string>): { addresses: string[]; members: Set<string> } {
    const addresses: string[] = [start];
    const members = new Set<string>();
    done.add(start);
    // Breadth-first search over Services and their addresses: the list grows during the loop.
    for (const address of addresses) {
      for (const key of this.#servicesByAddress.get(address) ?? []) {
        members.add(key);
        for (const other of this.addressesOf(key)) {
          if (done.has(other)) continue;
          done.add(other);
          addresses.push(other);
        }
      }
    }
    return { addresses, members };
  }

  /** Rows of the group that contains `start`. Adds all its addresses to `done`. */
  #groupRows(start: string, done: Set<string>): AddressRow[] {
    const { addresses, members } = this.#connectedTo(start, done);
    const group = firstAddress(addresses);
    const announcements = [...members]
      .sort(compareText)
      .flatMap((key) => this.#services.get(key) ?? []);
    const candidates = mergeCandidates(announcements);
    const metalLbNode = announcements.find((each) => each.metalLbNode !== undefined)?.metalLbNode;
    return addresses.map((address) => ({
      address,
      group,
      candidates,
      sample: this.#sampleOf(address),
      ...(metalLbNode === undefined ? {} : { metalLbNode }),
      ...(announcements.every(({ isReplaceable }) => isReplaceable) && { isReplaceable: true }),
    }));
  }

  /**
   * The sample traffic for an address. Of the Services that this node serves, it's from the one
   * with the fewest candidates that have a ready pod: that Service decides where the VIP moves, so
   * a new leader has to wait for kube-proxy's rules for it.
   */
  #sampleOf(address: string): ClientSample | undefined {
    const all = this.servicesOf(address)
      .flatMap((key) => this.#services.get(key) ?? [])
      .filter(({ sample }) => sample !== undefined)
      .sort((a, b) => lastingCountOf(a) - lastingCountOf(b));
    const served = all.find(({ candidates }) => candidates.some(({ node }) => node === this.#node));
    return (served ?? all[0])?.sample;
  }
}

function lastingCountOf({ candidates }: Announcement): number {
  return candidates.filter(({ isTerminating }) => isTerminating !== true).length;
}

function firstAddress(addresses: readonly string[]): string {
  return addresses.reduce((first, address) =>
    compareIpAddresses(parseIpAddress(address), parseIpAddress(first)) < 0 ? address : first,
  );
}

function mergeCandidates(announcements: readonly Announcement[]): readonly Candidate[] {
  const [first, ...others] = announcements;
  if (first === undefined) return [];
  if (others.every((other) => other.candidates === first.candidates)) return first.candidates;
  const byNode = new Map<string, Candidate>();
  for (const candidate of announcements.flatMap(({ candidates }) => candidates)) {
    const known = byNode.get(candidate.node);
    byNode.set(candidate.node, known === undefined ? candidate : mergeCandidate(known, candidate));
  }
  const sharers = announcements.map(({ seniorityKey, candidates }) => {
    const own = new Map(candidates.map(({ node, servingPenalty }) => [node, servingPenalty]));
    return { seniorityKey, nodes: own, penalties: own };
  });
  const penalties = servingPenaltiesOf(byNode.keys(), sharers);
  return [...byNode.values()]
    .sort((a, b) => compareText(a.node, b.node))
    .map(({ servingPenalty: _ofOneService, ...candidate }) => {
      const servingPenalty = penalties.get(candidate.node) ?? 0;
      return servingPenalty === 0 ? candidate : { ...candidate, servingPenalty };
    });
}

function mergeCandidate(a: Candidate, b: Candidate): Candidate {
  const interfaces = joinInterfaces(a.interfaces, b.interfaces);
  return { ...a, ...b, score: Math.max(a.score, b.score), interfaces };
}
