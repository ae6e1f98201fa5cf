/**
 * Spreads the state of members and claims, in two ways:
 *
 * - **Broadcast.** A change that moves VIPs goes directly to every member.
 * - **Push-pull.** Acknowledgements carry a digest. Two members whose digests differ exchange all
 *   their records, which repairs what was lost.
 *
 * A record has only the version of a node's claims. A member that lacks this version pulls the
 * claims from the sender. So two nodes that can't reach each other learn them from a third.
 */

import { crc32 } from "node:zlib";
import { type Instant, LONG_AGO } from "../state-machine/machine.ts";
import type { OwnClaims } from "./claims/own-claims.ts";
import type { PeerClaims } from "./claims/peer-claims.ts";
import type { ElectionOutput } from "./election-protocol.ts";
import { isRunning, type Member, type Membership } from "./membership/membership.ts";
import type { Envelopes } from "./messages/envelope.ts";
import type { Body, ClaimsUpdate, MemberRecord, Rumor } from "./messages/message.ts";
import type { Profile } from "./timing.ts";

/** The most records in one message of a push-pull, so that reading it doesn't delay ARP replies. */
const MAX_RECORDS = 100;
/** The most nodes whose claims are sent in one step. The packet thread answers ARP in between. */
const MAX_LISTS_PER_STEP = 16;
/**
 * What each member adds to the time between two push-pulls. A push-pull has a record for each
 * member, so this keeps its cost per second the same in a large cluster.
 */
const PUSH_PULL_MS_PER_MEMBER = 2;

export interface GossipOptions {
  readonly membership: Membership;
  readonly own: OwnClaims;
  readonly peers: PeerClaims;
  readonly envelopes: Envelopes;
  readonly profile: Profile;
  emit(output: ElectionOutput): void;
  /** Called when a rumor and this node disagree on whether the member is dead. */
  verify(member: Member, rumor: Rumor, now: Instant): void;
  /** Called when this node learns that another member considers it dead. */
  declaredDead(): void;
}

/** Sends this speaker's messages, and applies the records and claims in those of the others. */
export class Gossip {
  readonly #options: GossipOptions;
  /** When each node's claims were last pulled from that node, and from another one. */
  readonly #pulledAt = { direct: new Map<string, Instant>(), relayed: new Map<string, Instant>() };
  /** For each member that has sent a pull: the nodes whose claims it still waits for. */
  readonly #outbox = new Map<string, Set<string>>();
  #previousSpeakersClaims: ClaimsUpdate | undefined;
  #digest = 0;
  /** The earliest time for the next push-pull. */
  #pushPullAt: Instant = LONG_AGO;

  constructor(options: GossipOptions) {
    this.#options = options;
  }

  /** A hash of the members' incarnations and versions, as of the last `updateDigest`. */
  get digest(): number {
    return this.#digest;
  }

  /** The claims of the previous speaker on this node, if another member remembers them. */
  get previousSpeakersClaims(): ClaimsUpdate | undefined {
    return this.#previousSpeakersClaims;
  }

  /** Whether changed claims or answers to pulls wait for `flush`. */
  get hasWork(): boolean {
    return this.#outbox.size > 0 || this.#options.own.hasChanges;
  }

  forget(node: string): void {
    this.#pulledAt.direct.delete(node);
    this.#pulledAt.relayed.delete(node);
    this.#outbox.delete(node);
  }

  /**
   * Sends a probe or an acknowledgement. If this node doesn't consider the receiver alive, the
   * message says so, and the receiver can refute at once (Lifeguard's buddy system).
   */
  send(to: Member, body: Body, passOn: readonly MemberRecord[] = []): void {
    const notAlive = to.state === "alive" ? [] : [to.node];
    const records = this.#recordsOf([this.#options.membership.node, ...notAlive]);
    this.#post([to], body, [...records, ...passOn]);
  }

  /** Like `send`, for several members. All alive ones share a datagram, encrypted only once. */
  sendToAll(members: readonly Member[], body: Body): void {
    const alive = members.filter(({ state }) => state === "alive");
    if (alive.length > 0) this.#post(alive, body, this.recordsAbout(this.#options.membership.node));
    for (const member of members) if (member.state !== "alive") this.send(member, body);
  }

  /** What this node knows about a member, for a relay to pass on. */
  recordsAbout(node: string): MemberRecord[] {
    return this.#recordsOf([node]);
  }

  /** Tells every member the state of this node or of another one. */
  broadcast(node: string): void {
    const body = { kind: "gossip", wantsReply: false } as const;
    this.#post(this.#options.membership.all(), body, this.#recordsOf([node]));
  }

  /** Sends all claims of this node to every member, with a version higher than `version`. */
  publishAbove(version: number): void {
    const { membership, own } = this.#options;
    // Take the record before the version grows. Otherwise, receivers would pull this same update.
    const records = this.#recordsOf([membership.node]);
    const update = own.publishFrom(version + 1);
    this.#post(membership.all(), { kind: "update", update }, records);
  }

  /** Sends the changes of this node's claims, and answers some of the waiting pulls. */
  flush(): void {
    const { membership, own, peers } = this.#options;
    // Dead members get the update too: a machine that was only paused finds it when it wakes up.
    if (own.hasChanges) this.#post(membership.all(), { kind: "update", update: own.nextUpdate() });
    let left = MAX_LISTS_PER_STEP;
    for (const [requester, publishers] of this.#outbox) {
      const to = membership.get(requester);
      for (const publisher of publishers) {
        if (left === 0) return;
        left -= 1;
        publishers.delete(publisher);
        const update =
          publisher === membership.node ? own.fullUpdate() : peers.fullUpdate(publisher);
        if (to !== undefined && update !== undefined) this.#post([to], { kind: "update", update });
      }
      this.#outbox.delete(requester);
    }
  }

  /** Applies the records of a message, and pulls the claims that this node lacks. */
  merge(from: Member, records: readonly MemberRecord[], now: Instant): void {
    const { membership, own, verify, declaredDead } = this.#options;
    for (const record of records) {
      const result = membership.merge(record);
      const member = membership.get(record.node);
      if (result === "refuted") this.broadcast(membership.node);
      if (result === "refuted" && record.state === "dead") declaredDead();
      if (result === "verify" && member !== undefined) verify(member, record, now);
      const isVersionBehind = record.node === membership.node && record.version > own.version;
      // An earlier process on this node had a clock that was ahead, and this process has already
      // published a lower version, which the members ignore.
      if (isVersionBehind && own.version > 0) this.publishAbove(record.version);
    }
    const lacking = records.filter(({ node, version }) => this.#lacks(node, version));
    const publishers = lacking.map(({ node }) => node);
    this.#pull(from, publishers, now);
  }

  /** Applies an update of a node's claims. If earlier updates are missing, pulls the whole list. */
  update(from: Member, update: ClaimsUpdate, now: Instant): void {
    const { membership, peers } = this.#options;
    if (!this.#lacks(update.publisher, update.version)) return;
    if (update.publisher === membership.node) this.#previousSpeakersClaims = update;
    else if (!peers.apply(update)) this.#pull(from, [update.publisher], now);
  }

  /** Records that a member has asked for all claims of these nodes. `flush` sends them. */
  pulled(from: Member, publishers: readonly string[]): void {
    const wanted = this.#outbox.get(from.node) ?? new Set();
    for (const node of publishers) if (this.#versionOf(node) > 0) wanted.add(node);
    this.#outbox.set(from.node, wanted);
  }

  /** Begins a push-pull if the member's digest differs from this node's. */
  compare(member: Member, digest: number, now: Instant): void {
    const { membership, profile } = this.#options;
    if (digest === this.#digest || member.state !== "alive" || now < this.#pushPullAt) return;
    const intervalMs = Math.max(profile.probeIntervalMs, PUSH_PULL_MS_PER_MEMBER * membership.size);
    this.#pushPullAt = now + intervalMs - profile.retryIntervalMs;
    this.push(member, true);
  }

  /** Sends what this node knows about every member. `wantsReply` asks for the same back. */
  push(to: Member, wantsReply: boolean): void {
    const records = this.#allRecords();
    for (let start = 0; start < records.length; start += MAX_RECORDS) {
      const body = { kind: "gossip", wantsReply: wantsReply && start === 0 } as const;
      this.#post([to], body, records.slice(start, start + MAX_RECORDS));
    }
  }

  /** Recomputes the digest. Dead members are left out, because some nodes have forgotten them. */
  updateDigest(): void {
    this.#digest = 0;
    for (const { node, incarnation, state, version } of this.#allRecords()) {
      if (state === "dead") continue;
      this.#digest = (this.#digest ^ crc32(`${node} ${incarnation} ${version}`)) >>> 0;
    }
  }

  /** Whether this version of the node's claims is newer than what this speaker has. */
  #lacks(node: string, version: number): boolean {
    const { membership, own, peers } = this.#options;
    if (node === membership.node) {
      return own.version === 0 && version > (this.#previousSpeakersClaims?.version ?? 0);
    }
    const member = membership.get(node);
    if (member === undefined || member.state === "dead") return false;
    return peers.lacks(node, version, isRunning(member));
  }

  /**
   * Asks `from` for the claims of these nodes, unless they were pulled a moment ago. Pulls from the
   * publisher itself and from other members have separate timers, because the link to the publisher
   * may work in only one direction.
   */
  #pull(from: Member, nodes: readonly string[], now: Instant): void {
    const repeatBefore = now - this.#options.profile.retryIntervalMs;
    const timesOf = (node: string): Map<string, Instant> =>
      this.#pulledAt[node === from.node ? "direct" : "relayed"];
    const due = nodes.filter((node) => {
      const pulledAt = timesOf(node).get(node);
      return pulledAt === undefined || pulledAt <= repeatBefore;
    });
    if (due.length === 0) return;
    for (const node of due) timesOf(node).set(node, now);
    this.#post([from], { kind: "pull", publishers: due });
  }

  #versionOf(node: string): number {
    const { membership, own, peers } = this.#options;
    return node === membership.node ? own.version : peers.versionOf(node);
  }

  #allRecords(): MemberRecord[] {
    const { membership } = this.#options;
    return this.#recordsOf([membership.node, ...membership.all().map(({ node }) => node)]);
  }

  #recordsOf(nodes: Iterable<string>): MemberRecord[] {
    const records: MemberRecord[] = [];
    for (const node of nodes) {
      const rumor = this.#options.membership.rumorAbout(node);
      if (rumor === undefined || rumor.incarnation === 0) continue;
      records.push({ ...rumor, version: this.#versionOf(node) });
    }
    return records;
  }

  #post(members: Iterable<Member>, body: Body, records: readonly MemberRecord[] = []): void {
    const { membership, envelopes, emit } = this.#options;
    const datagrams = envelopes.pack({ sender: membership.node, records, body });
    for (const { address } of members) {
      for (const bytes of datagrams) emit({ kind: "datagram", to: address, bytes });
    }
  }
}
