/**
 * Decides which node leads which address. Each node claims groups of addresses and sends its claims
 * to all others. If two claims meet, every node applies the same rules.
 * docs/contributing/leadership.md has these rules.
 *
 * A speaker that starts publishes no list at first. It loads its table, and learns from the others
 * what they claim and what it led before its restart. It takes that back, and then publishes its
 * first list.
 *
 * A group has these states on the node that leads it:
 *
 *     none --(free, and this node's turn)--> claim --(not suitable any more, or the node stops)--> releasing
 *     releasing --(successor's claim received, or 1 s)--> none
 *     claim --(better claim received, or no usable interface)--> none
 *
 * | File                                                                   | Content                                                              |
 * | ---------------------------------------------------------------------- | -------------------------------------------------------------------- |
 * | `claim-list.ts`                                                        | this node's list, and copies of the others                           |
 * | `peer-lists.ts`, `peer.ts`                                             | the state of the other nodes, and how the copies are kept up to date |
 * | `claim-order.ts`                                                       | which of two claims wins                                             |
 * | `group-table.ts`                                                       | the rows of the table by group, and the interfaces                   |
 * | `group-keeper.ts`                                                      | the decision about one group: take it, keep it, or hand it over      |
 * | `candidates.ts`, `lib/placement/placement.ts`, `lib/placement/rank.ts` | which nodes are suitable, and in which order                         |
 * | `announcements.ts`                                                     | the addresses that this node announces because of its claims         |
 * | `networks.ts`                                                          | which interfaces of a node can announce an address                   |
 * | `conflict-detector.ts`                                                 | asking the network who has an address, before this node takes it     |
 * | `proxy-responder.ts`                                                   | answering for a node that has no speaker                             |
 * | `local-status.ts`                                                      | whether this node may take addresses, and belongs to the majority    |
 */
import { Deadlines } from "../../deadlines.ts";
import { CONTROL_ADDRESS } from "../../layer2/neighbor-frames.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import type { Instant, Machine, Random } from "../../machine.ts";
import { Announcements } from "./announcements.ts";
import { Candidates } from "./candidates.ts";
import { OwnList } from "./claim-list.ts";
import type { ClaimsDigest, ClaimsInput, ClaimsOutput, ClaimsTimer } from "./claims-protocol.ts";
import { ConflictDetector } from "./conflict-detector.ts";
import { GroupKeeper } from "./group-keeper.ts";
import { type Group, GroupTable } from "./group-table.ts";
import { LocalStatus, START_AFTER_MS } from "./local-status.ts";
import { PeerLists } from "./peer-lists.ts";
import { ProxyResponder } from "./proxy-responder.ts";

/**
 * Delay before groups are checked after other nodes changed. Several nodes often change at the same
 * time.
 */
const RELOOK_AFTER_MS = 5;
/**
 * Most work in one step, in candidates. After that, the packet thread first answers requests. A
 * group whose candidates don't matter costs as much as ten of them.
 */
const WORK_PER_STEP = 1000;
const WORK_PER_GROUP = 10;
/** Time for which a node must receive messages from a majority before its claims win. */
const BACK_AFTER_MS = 1000;

export interface ClaimsOptions {
  readonly node: string;
  /** When this process started, in Unix ms. */
  readonly boot: number;
  readonly random: Random;
  /** Converts an instant to Unix ms. */
  readonly wallMs: (now: Instant) => number;
  readonly failback: "sticky" | "rank";
  /** A shorter outage of a network or of a node moves nothing. */
  readonly patienceMs: number;
  /** Longest time between two heartbeats of another speaker. */
  readonly heartbeatMs: number;
}

export class Claims implements Machine<ClaimsInput, ClaimsOutput> {
  readonly #node: string;
  readonly #options: ClaimsOptions;
  readonly #deadlines = new Deadlines<ClaimsTimer>();
  readonly #own: OwnList;
  readonly #peers: PeerLists;
  readonly #status: LocalStatus;
  readonly #table = new GroupTable();
  readonly #announcements: Announcements;
  readonly #keeper: GroupKeeper;
  readonly #proxyMac: ProxyResponder;
  readonly #questions: ConflictDetector;
  /** Groups to check. */
  readonly #touched = new Set<Group>();
  /** Groups of this node that another node has just claimed. */
  readonly #contested = new Set<Group>();
  /** The set of suitable nodes may be different now. */
  #membersChanged = false;
  #pendingInterfaces: readonly NetworkInterface[] = [];
  /**
   * Number of groups that this node must still check since it may claim. It takes back what it led
   * before its restart. Undefined before and after that.
   */
  #toResume: number | undefined;
  #isPublished = false;
  #isReleased = false;
  #outputs: ClaimsOutput[] = [];

  constructor(options: ClaimsOptions) {
    const { node, boot, wallMs, failback } = options;
    this.#node = node;
    this.#options = options;
    const [table, deadlines] = [this.#table, this.#deadlines];
    const emit = (output: ClaimsOutput): void => void this.#outputs.push(output);
    const own = new OwnList({
      publisher: node,
      boot,
      facts: { ready: false, fresh: false, inMajority: false, stations: [] },
    });
    const peers = new PeerLists({
      node,
      events: {
        emit,
        touch: (address, isNewClaim) => this.#touch(address, isNewClaim),
        changed: () => {
          this.#membersChanged = true;
        },
      },
    });
    const status = new LocalStatus(node, (name) => peers.get(name), options.heartbeatMs);
    const announcements = new Announcements(table, emit);
    const candidates = new Candidates({ node, peers, table, status });
    this.#own = own;
    this.#peers = peers;
    this.#status = status;
    this.#announcements = announcements;
    const questions = (this.#questions = new ConflictDetector({
      table,
      emit,
      random: options.random,
    }));
    this.#keeper = new GroupKeeper({
      node,
      wallMs,
      failback,
      own,
      peers,
      status,
      table,
      candidates,
      announcements,
      deadlines,
      questions,
      emit,
    });
    this.#proxyMac = new ProxyResponder({ node, peers, table, status });
  }

  handle(input: ClaimsInput, now: Instant): ClaimsOutput[] {
    this.#outputs = [];
    this.#take(input, now);
    // Rows that change together are checked together, at the next timeout.
    if (input.kind === "row" || input.kind === "removeRow") {
      this.#deadlines.set("groups", now);
      return this.#outputs;
    }
    this.#checkGroups(now);
    this.#send();
    return this.#outputs;
  }

  nextTimeout(): Instant | undefined {
    return this.#deadlines.next();
  }

  /** The content of a heartbeat to this node. */
  heartbeatFor(to: string): {
    readonly isReady: boolean;
    readonly digests: readonly ClaimsDigest[];
  } {
    const others = this.#peers.digestsFor(to);
    return {
      isReady: this.#own.facts.ready,
      digests: this.#isPublished ? [this.#own.digest(), ...others] : others,
    };
  }

  /** See `ProxyResponder`. */
  proxyMac(address: string, interfaceIndex: number): string | undefined {
    return this.#proxyMac.answerFor(address, interfaceIndex);
  }

  /** The node that leads the address, as far as this node knows. For the simulation. */
  leaderOf(address: string): string | undefined {
    return this.#table.groupOf(address)?.leader;
  }

  #take(input: ClaimsInput, now: Instant): void {
    switch (input.kind) {
      case "row":
        for (const group of this.#table.upsert(input.row)) this.#touched.add(group);
        return;
      case "removeRow":
        return this.#removeRow(input.address);
      case "ready":
        return this.#ready(now);
      case "fresh":
        this.#status.fresh = input.fresh;
        this.#own.setFacts({ fresh: input.fresh });
        this.#membersChanged = true;
        return;
      case "notReady":
        this.#status.notReady = new Set(input.nodes);
        return this.#touchOpen();
      case "interfaces":
        this.#pendingInterfaces = input.interfaces;
        if (!this.#table.wouldLose(input.interfaces)) return this.#takeInterfaces();
        // A flapping link is as harmless as a short silence.
        return this.#deadlines.setEarlier("interfaces", now + this.#options.patienceMs);
      case "members":
        // A node that was cut off may have announced addresses of this one, or its clients may have
        // missed announcements.
        if (
          input.members.some(
            ({ node, state }) => state === "alive" && this.#peers.get(node)?.state === "dead",
          )
        ) {
          for (const group of this.#table.groups()) {
            if (group.leader === this.#node) this.#announcements.repeat(group);
          }
        }
        if (this.#peers.setMembers(input.members)) this.#status.updateMajority(now);
        return;
      case "known":
        this.#membersChanged ||= this.#status.setKnown(input.nodes, now);
        return;
      case "suspected":
        this.#peers.suspected(input.node, input.isSuspected);
        this.#status.updateMajority(now);
        this.#membersChanged = true;
        return;
      case "frame":
        return this.#heard(now);
      case "holder":
        return this.#holder(input, now);
      case "update":
        return this.#peers.update(input.update, now);
      case "heartbeat": {
        this.#heard(now);
        this.#status.said(input.from, now);
        this.#peers.heartbeat(input, now);
        return;
      }
      case "pull":
        this.#pulled(input.from, input.publisher);
        return;
      case "wanted": {
        const group = this.#table.groupOf(input.address);
        // Another speaker only asks for the same reason as this one.
        if (group === undefined || this.#peers.byMac(input.mac) !== undefined) return;
        this.#questions.wanted(group, now);
        this.#touched.add(group);
        return;
      }
      case "boot":
        this.#own.restartAs(input.boot);
        return;
      case "release":
        this.#status.stopping = true;
        this.#own.setFacts({ ready: false });
        return this.#touchOwn();
      case "timeout":
        for (
          let timer = this.#deadlines.takeDue(now);
          timer !== undefined;
          timer = this.#deadlines.takeDue(now)
        ) {
          this.#due(timer, now);
        }
        return;
    }
  }

  #takeInterfaces(): void {
    this.#deadlines.clear("interfaces");
    if (!this.#table.setInterfaces(this.#pendingInterfaces)) return;
    this.#own.setFacts({ stations: this.#table.stations });
    for (const group of this.#table.groups()) this.#touched.add(group);
  }

  #heard(now: Instant): void {
    if (this.#status.heard(now)) this.#touchOpen();
  }

  #holder({ address, mac }: Extract<ClaimsInput, { kind: "holder" }>, now: Instant): void {
    if (address === CONTROL_ADDRESS) return this.#questions.addProxy(mac);
    const group = this.#table.groupOf(address);
    if (group === undefined) return;
    this.#keeper.heardHolder(group, { address, mac }, now);
    this.#touched.add(group);
  }

  #removeRow(address: string): void {
    const group = this.#table.remove(address);
    if (group === undefined) return;
    this.#own.remove(address);
    this.#announcements.remove(address, "Removed");
    this.#touched.add(group);
  }

  #ready(now: Instant): void {
    if (this.#status.ready || this.#status.stopping) return;
    this.#status.ready = true;
    this.#status.readyAt = now;
    this.#questions.askControl();
    this.#own.setFacts({ ready: true });
    this.#outputs.push({ kind: "greet", to: "all" });
    this.#membersChanged = true;
  }

  #pulled(from: string, publisher: string): void {
    if (publisher !== this.#node) {
      this.#peers.pulled(from, publisher);
    } else if (this.#isPublished) {
      this.#outputs.push({ kind: "send", to: from, update: this.#own.whole() });
    } else {
      this.#outputs.push({ kind: "greet", to: from });
    }
  }

  #due(timer: ClaimsTimer, now: Instant): void {
    const [kind, name = ""] = timer.split(" ");
    const group = this.#table.group(name);
    switch (kind) {
      case "take":
      case "handover":
        if (group === undefined) return;
        if (kind === "handover") this.#keeper.handoverDue(group);
        this.#touched.add(group);
        return;
      case "doubt":
        return group === undefined ? undefined : this.#keeper.doubtDue(group, now);
      case "interfaces":
        return this.#takeInterfaces();
      case "settle":
        return this.#checkStart(now);
      case "relook":
        this.#touchOpen();
        if (this.#options.failback === "rank") this.#touchOwn();
        return;
      default:
      // "groups" and "majority": what follows each input is enough.
    }
  }

  /** Checks all groups that the inputs may affect. */
  #checkGroups(now: Instant): void {
    this.#noteMajority(now);
    if (this.#membersChanged) {
      this.#membersChanged = false;
      this.#checkStart(now);
      this.#deadlines.setEarlier("relook", now + RELOOK_AFTER_MS);
    }
    let work = 0;
    for (const group of this.#touched) {
      if (work >= WORK_PER_STEP) break;
      this.#touched.delete(group);
      group.isRanked = false;
      this.#keeper.decide(group, now);
      // The other node may have announced the group. New announcements correct the caches of other
      // hosts.
      if (this.#contested.delete(group) && group.leader === this.#node) {
        this.#announcements.repeat(group);
      }
      work += WORK_PER_GROUP + (group.isRanked ? group.scores.size : 0);
      if (this.#toResume !== undefined) this.#toResume -= 1;
    }
    // Groups that were touched again meanwhile come last. In a large cluster, there can always be
    // some.
    if (this.#toResume !== undefined && this.#toResume <= 0) {
      // The old list no longer counts, and the rest of it is free.
      this.#toResume = undefined;
      this.#peers.endFormer();
    }
    if (this.#touched.size > 0) this.#deadlines.set("groups", now);
  }

  /**
   * Updates whether this node belongs to the majority. After it was cut off, it waits until it
   * knows the current claims.
   */
  #noteMajority(now: Instant): void {
    const { majoritySince } = this.#status;
    const inMajority = majoritySince !== undefined && now >= majoritySince + BACK_AFTER_MS;
    if (majoritySince !== undefined && !inMajority) {
      this.#deadlines.set("majority", majoritySince + BACK_AFTER_MS);
    }
    if (inMajority === this.#own.facts.inMajority) return;
    this.#own.setFacts({ inMajority });
    this.#touchOwn();
  }

  #checkStart(now: Instant): void {
    if (this.#status.settled || !this.#status.ready) return;
    const startsAt = this.#status.readyAt + START_AFTER_MS;
    if (now < startsAt) return this.#deadlines.set("settle", startsAt);
    this.#status.settled = true;
    this.#deadlines.clear("settle");
    this.#outputs.push({ kind: "settled" });
    // In a cold start of a large cluster, the nodes begin with different groups. So each group soon
    // has a leader.
    const groups = [...this.#table.groups()];
    const first = Math.floor(this.#options.random.next() * groups.length);
    for (const group of [...groups.slice(first), ...groups.slice(0, first)]) {
      this.#touched.add(group);
    }
    this.#toResume = this.#touched.size;
  }

  /** Sends the changes of this node's list. The first version is sent as a whole. */
  #send(): void {
    if (!this.#status.settled || this.#toResume !== undefined) return;
    const updates = this.#own.takeChanges();
    // The heartbeat shows speakers that start at the same time that this one has published its
    // list.
    if (!this.#isPublished) {
      this.#outputs.push(
        { kind: "send", to: "all", update: this.#own.whole() },
        { kind: "greet", to: "all" },
      );
    } else {
      for (const update of updates) this.#outputs.push({ kind: "send", to: "all", update });
    }
    this.#isPublished = true;
    if (!this.#status.stopping || this.#isReleased || this.#own.hasClaims) return;
    this.#isReleased = true;
    this.#outputs.push({ kind: "released" });
  }

  #touch(address: string, isNewClaim: boolean): void {
    const group = this.#table.groupOf(address);
    if (group === undefined) return;
    this.#touched.add(group);
    if (isNewClaim && group.leader === this.#node) this.#contested.add(group);
  }

  #touchOwn(): void {
    for (const group of this.#table.groups()) {
      if (group.leader === this.#node) this.#touched.add(group);
    }
  }

  #touchOpen(): void {
    for (const group of this.#table.groups()) {
      if (this.#keeper.isOpen(group)) this.#touched.add(group);
    }
  }
}
