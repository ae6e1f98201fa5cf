import type { Instant } from "../../machine.ts";
/**
 * Copies of the lists that the other nodes published, with an index by address. Changes, whole
 * lists, and digests keep them up to date. A node with an outdated copy requests the whole list.
 *
 * A list is valid until its node publishes another one, also while the node has no speaker. It
 * becomes void when the node dies, or leaves the cluster.
 *
 * The list that this node published before its process restarted is among them, because the others
 * still have it.
 */
import { observerRing, type ObserverRing, observersOf } from "../failure-detector/observers.ts";
import { isActive, type ListChange, ListCopy } from "./claim-list.ts";
import { betterClaim, type NodeClaim } from "./claim-order.ts";
import type {
  ClaimsDigest,
  ClaimsDropReason,
  ClaimsInput,
  ClaimsOutput,
  ClaimsUpdate,
  ElectionMember,
} from "./claims-protocol.ts";
import { fitsOf } from "./networks.ts";
import { Peer } from "./peer.ts";

/**
 * Shortest interval between two requests for the same list. If there is no answer, the next
 * heartbeat that reports the list repeats the request.
 */
export const REQUEST_INTERVAL_MS = 100;
/** Most nodes that a report of another machine names. */
const MOST_STRANGERS = 20;
/** Number of other lists whose versions a heartbeat reports. */
const DIGESTS_IN_TURN = 4;

type ListVersion = Pick<ClaimsDigest, "boot" | "version">;

/** Reports changes while an input is handled. */
export interface PeerEvents {
  emit(output: ClaimsOutput): void;
  /**
   * The entries of the address changed. `isNewClaim`: the node may have announced the address just
   * now.
   */
  touch(address: string, isNewClaim: boolean): void;
  /** A node can take addresses now, or no longer can. */
  changed(): void;
}

export class PeerLists {
  readonly #events: PeerEvents;
  readonly #peers = new Map<string, Peer>();
  /** The list that this node published before its process restarted. */
  readonly #former: Peer;
  readonly #byAddress = new Map<string, Set<Peer>>();
  /** Undefined after a change of the nodes. */
  #ring: ObserverRing | undefined;
  /** Position on the ring. The digests of the nodes are sent in turn. */
  #turn = 0;

  constructor(options: { node: string; events: PeerEvents }) {
    this.#former = new Peer({ node: options.node, state: "away" });
    this.#events = options.events;
  }

  get(node: string): Peer | undefined {
    return this.#peers.get(node);
  }

  /** All nodes, with this one, in the order of the ring. */
  get ring(): ObserverRing {
    return (this.#ring ??= observerRing([this.#former.node, ...this.#peers.keys()]));
  }

  /** The node with an interface that has this MAC address. */
  byMac(mac: string): Peer | undefined {
    for (const peer of this.#peers.values()) {
      if (peer.list?.facts.stations.some((station) => station.mac === mac) === true) return peer;
    }
    return undefined;
  }

  /**
   * Live nodes whose MAC addresses aren't known, because their lists haven't arrived. When a large
   * cluster starts, these are some of them.
   */
  get strangers(): string[] {
    const strangers: string[] = [];
    for (const { isExpected, node } of this.#peers.values()) {
      if (isExpected && strangers.push(node) === MOST_STRANGERS) break;
    }
    return strangers;
  }

  /** From now on, this node's own list counts, instead of the one from before its restart. */
  endFormer(): void {
    this.#former.behind = undefined;
    this.#makeVoid(this.#former);
  }

  /** The nodes whose lists contain the address. */
  listing(address: string): Peer[] {
    return [...(this.#byAddress.get(address) ?? [])];
  }

  /** The best valid claim on the address. A claim of this node is from before its restart. */
  best(address: string): NodeClaim | undefined {
    let best: NodeClaim | undefined;
    for (const peer of this.listing(address)) best = betterClaim(best, peer.claimOn(address));
    return best;
  }

  /** The highest known term of the address. */
  highestTerm(address: string): number {
    let highest = 0;
    for (const peer of this.listing(address)) {
      highest = Math.max(highest, peer.list?.get(address)?.term ?? 0);
    }
    return highest;
  }

  /**
   * The versions of the other nodes' lists, for a heartbeat to this node, or to all. A few in turn,
   * so that two nodes that can't reach each other learn about each other's lists. A speaker that is
   * starting also gets the version of its own list from before its restart, and it gets all
   * versions from the nodes that send it heartbeats regularly.
   */
  digestsFor(to: string): ClaimsDigest[] {
    const { ring } = this;
    const peer = this.#peers.get(to);
    const isStarting = peer?.isPresent === true && !peer.isAttended;
    const most =
      isStarting && observersOf(this.#former.node, ring).includes(to)
        ? ring.length
        : DIGESTS_IN_TURN;
    const digests = isStarting ? this.#digestOf(to) : [];
    for (let step = 0; step < ring.length && digests.length < most; step++) {
      this.#turn = (this.#turn + 1) % ring.length;
      if (ring[this.#turn] !== to) digests.push(...this.#digestOf(ring[this.#turn] ?? ""));
    }
    return digests;
  }

  #digestOf(node: string): ClaimsDigest[] {
    const { list, isVoid = true } = this.#peers.get(node) ?? {};
    return list === undefined || isVoid ? [] : [list.digest()];
  }

  /** Updates the nodes and their states. Returns true if something changed. */
  setMembers(members: readonly ElectionMember[]): boolean {
    const named = new Set(members.map(({ node }) => node));
    let isDifferent = false;
    for (const member of members) if (this.#setMember(member)) isDifferent = true;
    for (const peer of this.#peers.values()) {
      if (named.has(peer.node)) continue;
      this.#makeVoid(peer);
      for (const address of peer.list?.entries.keys() ?? []) this.#unindex(peer, address);
      this.#peers.delete(peer.node);
      this.#ring = undefined;
      isDifferent = true;
    }
    if (isDifferent) this.#events.changed();
    return isDifferent;
  }

  /**
   * Handles a heartbeat: records whether its sender has published a list, and compares the digests
   * with the copies.
   */
  heartbeat(
    { from, boot, isReady, digests }: Extract<ClaimsInput, { kind: "heartbeat" }>,
    now: Instant,
  ): void {
    const peer = this.#peers.get(from);
    if (
      peer !== undefined &&
      boot >= peer.newestBoot &&
      digests.every(({ publisher }) => publisher !== from)
    ) {
      if (peer.startingBoot !== boot || peer.isStartReady !== isReady) this.#events.changed();
      peer.newestBoot = boot;
      peer.startingBoot = boot;
      peer.isStartReady = isReady;
    }
    for (const digest of digests) if (digest.version > 0) this.#compare(digest, from, now);
  }

  update(update: ClaimsUpdate, now: Instant): void {
    const peer = this.#find(update.publisher);
    if (peer === undefined) return this.#drop("notAMember");
    if (peer.isVoid && !peer.isPresent) return;
    const { list } = peer;
    if (list !== undefined && update.boot < list.boot) return this.#drop("oldBoot");
    peer.newestBoot = Math.max(peer.newestBoot, update.boot);
    if (list?.boot === update.boot) {
      if (update.version < list.version) return this.#drop("oldVersion");
      if (update.version > list.version) this.#applied(peer, update, now, list.apply(update));
    } else if (update.isWhole) {
      this.#restarted(peer, update, now);
    } else {
      // Only a whole list replaces the one from before a restart. Otherwise, addresses would look
      // free in the meantime.
      this.#request(peer, update, update.publisher, now);
    }
    this.#confirm(peer);
  }

  /** A node requests the list of `publisher`, which can be its own list from before its restart. */
  pulled(from: string, publisher: string): void {
    const peer = this.#peers.get(publisher);
    if (peer?.list !== undefined && !peer.isVoid) {
      this.#events.emit({ kind: "send", to: from, update: peer.list.whole() });
    }
  }

  /** The speaker missed a heartbeat, or sends heartbeats again. */
  suspected(node: string, isSuspected: boolean): void {
    const peer = this.#peers.get(node);
    if (peer !== undefined) peer.isSuspected = isSuspected;
  }

  #find(node: string): Peer | undefined {
    return node === this.#former.node ? this.#former : this.#peers.get(node);
  }

  #setMember({ node, state }: ElectionMember): boolean {
    const known = this.#peers.get(node);
    if (known?.state === state) return false;
    const peer = known ?? new Peer({ node, state: "away" });
    if (known === undefined) this.#ring = undefined;
    this.#peers.set(node, peer);
    const [wasPresent, wasDead] = [peer.isPresent, peer.state === "dead"];
    peer.state = state;
    if (!wasPresent && peer.isPresent) {
      // FailureDetector forgets dead nodes. All others stay suspected until it receives something
      // from them.
      if (wasDead) peer.isSuspected = false;
      // A node ignores messages of nodes that it doesn't know yet, so both may have missed the list
      // of the other.
      this.#events.emit({ kind: "greet", to: node });
      this.#events.emit({ kind: "pull", to: node, publisher: node });
    }
    if (state === "dead") {
      this.#makeVoid(peer);
      peer.behind = undefined;
    }
    return true;
  }

  /** Compares the digest of a list with the copy, and requests the list if it is newer. */
  #compare(digest: ClaimsDigest, from: string, now: Instant): void {
    const { publisher, boot, version } = digest;
    const peer = this.#find(publisher);
    if (peer === undefined || (peer.isVoid && !peer.isPresent)) return;
    const { list } = peer;
    if (list !== undefined && isNewer(list, digest)) return;
    peer.newestBoot = Math.max(peer.newestBoot, boot);
    if (list?.boot === boot && list.version === version) return this.#confirm(peer);
    this.#request(peer, digest, from, now);
  }

  /** Requests a list that is newer than the copy from a node that has it. */
  #request(peer: Peer, newest: ListVersion, from: string, now: Instant): void {
    if (peer.behind === undefined || isNewer(newest, peer.behind)) {
      peer.behind = { boot: newest.boot, version: newest.version };
    }
    if (now < peer.requestedAt + REQUEST_INTERVAL_MS) return;
    peer.requestedAt = now;
    this.#events.emit({ kind: "pull", to: from, publisher: peer.node });
  }

  /** The first list that a new speaker publishes replaces the one of the speaker before. */
  #restarted(peer: Peer, update: ClaimsUpdate, now: Instant): void {
    const before = peer.list?.entries.keys() ?? [];
    if (peer.list === undefined) peer.knownSince = now;
    peer.list = new ListCopy(update);
    peer.isVoid = false;
    const { changed } = peer.list.apply(update);
    this.#applied(peer, update, now, { changed: [...changed, ...before], factsChanged: true });
  }

  /**
   * Must be called after each update: updates the index, reports what changed, and requests the
   * whole list if the copy is still outdated.
   */
  #applied(
    peer: Peer,
    update: ClaimsUpdate,
    now: Instant,
    { changed, factsChanged }: ListChange,
  ): void {
    const { list } = peer;
    if (list === undefined) return;
    for (const address of changed) {
      if (list.get(address) !== undefined) this.#index(peer, address);
      else this.#unindex(peer, address);
      this.#events.touch(address, peer.isAttended && list.get(address)?.state === "claim");
    }
    this.#checkVersion(peer, list, update, now);
    if (!factsChanged) return;
    fitsOf(list.facts.stations);
    // The facts of a node decide whether its claims win, and what it can take.
    this.#touchActive(peer);
    this.#events.changed();
  }

  /** Requests the whole list again if the copy is still outdated after this update. */
  #checkVersion(peer: Peer, list: ListCopy, update: ClaimsUpdate, now: Instant): void {
    if (update.isWhole) peer.requestedAt = -Infinity;
    const newest = peer.behind !== undefined && isNewer(peer.behind, update) ? peer.behind : update;
    if (isNewer(newest, list)) this.#request(peer, newest, peer.node, now);
    else peer.behind = undefined;
  }

  /**
   * The copy is up to date, and the speaker that published it is alive. If its claims were void,
   * they count again.
   */
  #confirm(peer: Peer): void {
    if (!peer.isVoid || !peer.isPresent || peer.list?.boot !== peer.newestBoot) return;
    peer.isVoid = false;
    this.#touchActive(peer, true);
    this.#events.changed();
  }

  #makeVoid(peer: Peer): void {
    peer.isVoid = true;
    this.#touchActive(peer);
  }

  #touchActive(peer: Peer, isNewClaim = false): void {
    for (const entry of peer.list?.entries.values() ?? []) {
      if (isActive(entry)) this.#events.touch(entry.address, isNewClaim);
    }
  }

  #index(peer: Peer, address: string): void {
    const peers = this.#byAddress.get(address);
    if (peers === undefined) this.#byAddress.set(address, new Set([peer]));
    else peers.add(peer);
  }

  #unindex(peer: Peer, address: string): void {
    const peers = this.#byAddress.get(address);
    peers?.delete(peer);
    if (peers?.size === 0) this.#byAddress.delete(address);
  }

  #drop(reason: ClaimsDropReason): void {
    this.#events.emit({ kind: "dropped", reason });
  }
}

function isNewer(a: ListVersion, b: ListVersion): boolean {
  return a.boot > b.boot || (a.boot === b.boot && a.version > b.version);
}
