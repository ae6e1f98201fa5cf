/**
 * Lists of claims: the one of this node, and its copies of the others. Each change increases the
 * version of a list by one. So a node that missed a change notices it, and requests the whole
 * list.
 */
import type { ClaimEntry, ClaimsDigest, ClaimsUpdate, NodeFacts } from "./claims-protocol.ts";

/** Most entries of one node that are kept. The rest of an update is dropped. */
export const MAX_ENTRIES_PER_OWNER = 20_000;
/**
 * Most entries and removed addresses in one update, so that it fits into a datagram. Whole lists
 * can be longer.
 */
export const MAX_CHANGES_PER_UPDATE = 40;

/**
 * Whether the node announces the address. It claims the address, or still answers during a
 * handover.
 */
export function isActive(entry: ClaimEntry): boolean {
  return entry.state === "claim" || entry.state === "releasing";
}

class ClaimList {
  readonly publisher: string;
  boot: number;
  version = 0;
  facts: NodeFacts;
  readonly entries = new Map<string, ClaimEntry>();

  constructor({ publisher, boot, facts }: Pick<ClaimsUpdate, "publisher" | "boot" | "facts">) {
    this.publisher = publisher;
    this.boot = boot;
    this.facts = facts;
  }

  get(address: string): ClaimEntry | undefined {
    return this.entries.get(address);
  }

  digest(): ClaimsDigest {
    return { publisher: this.publisher, boot: this.boot, version: this.version };
  }

  /** The whole list, for nodes that request it. */
  whole(): ClaimsUpdate {
    return {
      ...this.digest(),
      facts: this.facts,
      isWhole: true,
      entries: [...this.entries.values()],
      removed: [],
    };
  }
}

/** The list of this node. Collects changes until `takeChanges` makes versions of them. */
export class OwnList extends ClaimList {
  readonly #changed = new Set<string>();
  #factsChanged = true;

  /** This node leads an address, or still answers for it. */
  get hasClaims(): boolean {
    return [...this.entries.values()].some(isActive);
  }

  /** Other nodes think that the list is from an earlier start. It continues with a later one. */
  restartAs(boot: number): void {
    this.boot = boot;
    // A new version, so that others ask for the list.
    this.#factsChanged = true;
  }

  set(entry: ClaimEntry): void {
    if (isSame(this.get(entry.address), entry)) return;
    this.entries.set(entry.address, entry);
    this.#changed.add(entry.address);
  }

  remove(address: string): void {
    if (this.entries.delete(address)) this.#changed.add(address);
  }

  setFacts(change: Partial<NodeFacts>): void {
    const facts = { ...this.facts, ...change };
    if (isSame(this.facts, facts)) return;
    this.facts = facts;
    this.#factsChanged = true;
  }

  /** The changes since the last call. Each update is one version. */
  takeChanges(): ClaimsUpdate[] {
    const changed = [...this.#changed];
    const updates: ClaimsUpdate[] = [];
    while (changed.length > 0 || this.#factsChanged) {
      updates.push(this.#nextVersion(changed.splice(0, MAX_CHANGES_PER_UPDATE)));
      this.#factsChanged = false;
    }
    this.#changed.clear();
    return updates;
  }

  #nextVersion(changed: readonly string[]): ClaimsUpdate {
    this.version += 1;
    const entries = changed.flatMap((address) => this.get(address) ?? []);
    const removed = changed.filter((address) => !this.entries.has(address));
    return { ...this.digest(), facts: this.facts, isWhole: false, entries, removed };
  }
}

/** The result of an update. */
export interface ListChange {
  /** Addresses whose entry has changed. */
  readonly changed: readonly string[];
  /** The facts about the node have changed. */
  readonly factsChanged: boolean;
}

/** A copy of another node's list. */
export class ListCopy extends ClaimList {
  /**
   * Applies a whole list, or changes. If earlier changes are missing, the version stays the same,
   * so the copy still counts as outdated.
   */
  apply(update: ClaimsUpdate): ListChange {
    const named = new Set(update.entries.map(({ address }) => address));
    const removed = update.isWhole
      ? [...this.entries.keys()].filter((address) => !named.has(address))
      : update.removed;
    const changed = removed.filter((address) => this.#replace(address, undefined));
    for (const entry of update.entries) {
      if (this.#replace(entry.address, entry)) changed.push(entry.address);
    }
    const factsChanged = !isSame(this.facts, update.facts);
    if (factsChanged) this.facts = update.facts;
    if (update.isWhole || update.version === this.version + 1) this.version = update.version;
    return { changed, factsChanged };
  }

  /** Returns false if this changes nothing. */
  #replace(address: string, entry: ClaimEntry | undefined): boolean {
    const before = this.get(address);
    if (
      isSame(before, entry) ||
      (before === undefined && this.entries.size >= MAX_ENTRIES_PER_OWNER)
    ) {
      return false;
    }
    if (entry === undefined) this.entries.delete(address);
    else this.entries.set(address, entry);
    return true;
  }
}

/** Whether two entries, or two sets of facts, are equal. */
function isSame<T extends ClaimEntry | NodeFacts>(a: T | undefined, b: T | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return (Object.keys(a) as (keyof T)[]).every(
    (key) => a[key] === b[key] || JSON.stringify(a[key]) === JSON.stringify(b[key]),
  );
}
