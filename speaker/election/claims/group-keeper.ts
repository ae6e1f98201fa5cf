/**
 * Checks one group: which node has the best claim, and whether this node takes the group, keeps it,
 * or hands it over. Every event ends in such a check of the groups that it affects. Repeated checks
 * do no harm.
 *
 * | The best claim                                                          | Result                                                                                                                                                                   |
 * | ----------------------------------------------------------------------- | ------------------------------------------------------------------------------------------------------------------------------------------------------------------------ |
 * | is another node's                                                       | this node announces nothing                                                                                                                                              |
 * | is this node's, from before its restart                                 | this node takes the group back when it can claim again                                                                                                                   |
 * | is this node's                                                          | this node announces the group. It hands the group over if it stops, may no longer lead it, or can't announce all of it. It also does so if the user prefers another node |
 * | doesn't exist, or its node hands the group over                         | the candidates take the group in order of rank, 30 ms apart. A named successor comes first                                                                               |
 * | is another node's that may no longer lead the group and can't know that | the same, after a second                                                                                                                                                 |
 */
import { MAX_STEPS, PLACEMENT_GRACE_MS, TAKE_STEP_MS } from "../../../lib/placement/placement.ts";
import type { Deadlines } from "../../deadlines.ts";
import type { Instant } from "../../machine.ts";
import type { Announcements } from "./announcements.ts";
import type { Candidates } from "./candidates.ts";
import { isActive, type OwnList } from "./claim-list.ts";
import { betterClaim, type NodeClaim } from "./claim-order.ts";
import type {
  ClaimEntry,
  ClaimsOutput,
  ClaimsTimer,
  LostReason,
  LeadReason,
} from "./claims-protocol.ts";
import type { AddressUse, ConflictDetector } from "./conflict-detector.ts";
import type { Group, GroupTable, Vacancy } from "./group-table.ts";
import type { LocalStatus } from "./local-status.ts";
import type { PeerLists } from "./peer-lists.ts";
import type { Peer } from "./peer.ts";

/** Time for which the other nodes leave a group to the node that probably takes it. */
const RELEASE_HOLDS_MS = 300;
/** Time for which a next hop waits for a speaker if all speakers start at the same time. */
const AWAITED_MS = 5000;
/** Time for which a leader that can't react keeps a group that it may no longer announce. */
const FORFEIT_AFTER_MS = 1000;
/**
 * A group that got its first leader less than this time ago goes to the first in rank when that
 * node starts. Otherwise, the first speaker of a new installation would keep all addresses.
 */
export const YOUNG_MS = 60_000;
/**
 * A node that took a group gives it back if another machine answers within this time, because
 * answers can be late.
 */
const NEWCOMER_MS = 5000;
/** Time in which the claim of another speaker arrives. Its announcement can be faster. */
const CLAIM_ARRIVES_MS = 100;
/**
 * Delay between two nodes without a majority, in order of rank, and the longest delay. More than
 * `ANSWER_WITHIN_MS`.
 */
const ALONE_STEP_MS = 130;
const ALONE_MOST_MS = 2000;
/** Time between two questions of a leader without a majority. */
const DOUBT_MS = 3000;
/** Shortest time between two announcements that defend a group. */
const DEFEND_MS = 1000;
/** Longest time for which this node answers for a group that it hands over. */
export const HANDOVER_MS = 1000;

export interface KeeperOptions {
  readonly node: string;
  readonly wallMs: (now: Instant) => number;
  readonly failback: "sticky" | "rank";
  readonly own: OwnList;
  readonly peers: PeerLists;
  readonly status: LocalStatus;
  readonly table: GroupTable;
  readonly candidates: Candidates;
  readonly announcements: Announcements;
  readonly deadlines: Deadlines<ClaimsTimer>;
  readonly questions: ConflictDetector;
  readonly emit: (output: ClaimsOutput) => void;
}

export class GroupKeeper {
  readonly #options: KeeperOptions;

  constructor(options: KeeperOptions) {
    this.#options = options;
  }

  /** Checks the group, and acts on the result. */
  decide(group: Group, now: Instant): void {
    const { node, announcements } = this.#options;
    group.refresh();
    const mine = this.#ownClaim(group);
    const best = this.#bestClaim(group, mine);
    this.#setLeader(group, best);
    const isMine = best !== undefined && best === mine;
    if (mine !== undefined && !isMine) {
      this.#lose(group, mine.entry.state === "releasing" ? "HandedOver" : "BetterClaim");
    }
    if (isMine) this.#keep(group, best, now);
    else if (best?.node === node) this.#resume(group, now);
    else this.#take(group, best, now);
    if (group.vacancy === undefined) this.#options.deadlines.clear(`take ${group.name}`);
    if (this.#ownClaim(group) === undefined) {
      this.#publishUse(group);
      if (this.#isBlocked(group)) announcements.block(group);
      else announcements.end(group, "NotFirstInRank");
    }
    if (!this.isOpen(group)) group.forgetOrder();
  }

  /** The best claim on an address of the group that this node knows. Its node leads the whole group. */
  #bestClaim(group: Group, mine = this.#ownClaim(group)): NodeClaim | undefined {
    let best = mine;
    for (const address of group.rows.keys()) {
      best = betterClaim(best, this.#options.peers.best(address));
    }
    return best;
  }

  /**
   * True if the group's leader depends on the state of other nodes. Then it must be checked when
   * one of them changes.
   */
  isOpen(group: Group): boolean {
    const { candidates, node, status } = this.#options;
    const { leader, heir, scores, rows } = group;
    if (
      group.isYoung ||
      leader === undefined ||
      heir !== leader ||
      !scores.has(leader) ||
      status.notReady.has(leader)
    ) {
      return true;
    }
    // Another node may be able to announce all addresses.
    return leader === node && candidates.reach(group, node) < rows.size;
  }

  /**
   * The deadline "handover <group>" is due: this node stops answering, even without a claim of the
   * successor.
   */
  handoverDue(group: Group): void {
    if (this.#ownClaim(group)?.entry.state === "releasing") {
      this.#lose(group, this.#options.status.stopping ? "Stopping" : "HandedOver");
    }
  }

  #ownClaim(group: Group): NodeClaim | undefined {
    const { node, own } = this.#options;
    let best: NodeClaim | undefined;
    for (const address of group.rows.keys()) {
      const entry = own.get(address);
      if (entry !== undefined && isActive(entry)) {
        best = betterClaim(best, { node, boot: own.boot, inMajority: own.facts.inMajority, entry });
      }
    }
    return best;
  }

  /** Publishes that another machine has the group, so that the other nodes don't ask too. */
  #publishUse(group: Group): void {
    const { own, questions } = this.#options;
    const mac = questions.holderOf(group);
    for (const address of group.rows.keys()) {
      if (mac === undefined) own.remove(address);
      else own.set({ address, state: "inUse", term: 0, mac });
    }
  }

  #setLeader(group: Group, best: NodeClaim | undefined): void {
    const leader = best?.node;
    this.#options.candidates.setHeir(group, best?.entry.successor ?? leader);
    if (leader === group.leader) return;
    group.lostLeader = leader === undefined ? group.leader : undefined;
    group.leader = leader;
    group.vacancy = undefined;
  }

  /** Takes back a group that this node led before its restart, and that no other node has taken. */
  #resume(group: Group, now: Instant): void {
    const { status, candidates, node } = this.#options;
    if (status.canClaim && candidates.reach(group, node) > 0) this.#claim(group, "Resumed", now);
  }

  /** Takes the group if it has no leader, it's this node's turn, and no other machine has it. */
  #take(group: Group, best: NodeClaim | undefined, now: Instant): void {
    const { status, candidates, deadlines, node, questions } = this.#options;
    const vacancy = this.#vacancyOf(group, best, now);
    group.vacancy = undefined;
    const canTake =
      vacancy !== undefined &&
      status.canClaim &&
      status.hears(now) &&
      candidates.reach(group, node) > 0;
    const place = canTake ? candidates.position(group) : undefined;
    if (!canTake || place === undefined || this.#isWatched(group)) return questions.forget(group);
    if (best?.entry.successor === node) return this.#claim(group, "HandedOver", now);
    group.vacancy = vacancy;
    const position = Math.min(place, MAX_STEPS);
    // The first in rank may not know a new group yet, because the API server informs one node after
    // another.
    const isNew = group.leader === undefined && group.lostLeader === undefined;
    const graceMs = !isNew
      ? 0
      : this.#isAwaited(group)
        ? AWAITED_MS
        : position > 0
          ? PLACEMENT_GRACE_MS
          : 0;
    const due = vacancy.since + vacancy.holdMs + position * TAKE_STEP_MS + graceMs;
    const next = now < due ? due : this.#question(group, best, now);
    if (next !== undefined) return deadlines.set(`take ${group.name}`, next);
    this.#claim(group, vacancy.reason, now);
    // A quorum has declared the leader dead, so a late answer for the group proves nothing.
    group.takenAt =
      vacancy.reason === "LeaderDead" && this.#options.own.facts.inMajority ? -Infinity : now;
    group.isYoung = isNew;
  }

  /**
   * A next hop whose first node is about to start. It probably led the next hop before, and routers
   * remember that.
   */
  #isAwaited({ isNextHop, order }: Group): boolean {
    const first = this.#options.peers.get(order[0] ?? "");
    return isNextHop && first !== undefined && !first.isAttended && first.state !== "dead";
  }

  /**
   * Another machine has the group, and a node that ranks before this one asks for it from time to
   * time.
   */
  #isWatched(group: Group): boolean {
    const { node, peers, table } = this.#options;
    // If another program on this node has it, such as MetalLB's speaker, this node takes it.
    const isForeign = (use: ClaimEntry | undefined): boolean =>
      use?.state === "inUse" && !table.isOwnMac(use.mac ?? "");
    const asking = [...group.rows.keys()].flatMap((address) =>
      peers
        .listing(address)
        .filter(({ isServing, list }) => isServing && isForeign(list?.get(address))),
    );
    return asking.some((peer) => group.order.indexOf(peer.node) < group.order.indexOf(node));
  }

  /**
   * Asks the network who has the group. Returns when to call again, or undefined if this node can
   * take it. A majority that takes a group from one of its nodes needs no question: that node is
   * dead, or gives way. Nodes without a majority may not know of each other, so they ask one after
   * another.
   */
  #question(group: Group, best: NodeClaim | undefined, now: Instant): Instant | undefined {
    const { node, own, peers, questions, status } = this.#options;
    const isGivenUp = best !== undefined || peers.get(group.lostLeader ?? "")?.state === "dead";
    if (own.facts.inMajority && isGivenUp && questions.holderOf(group) === undefined) {
      return undefined;
    }
    const hearsMajority = status.majoritySince !== undefined;
    const place = group.order.filter((other) => peers.get(other)?.state !== "dead").indexOf(node);
    return questions.next(
      group,
      now,
      hearsMajority ? 0 : Math.min(place * ALONE_STEP_MS, ALONE_MOST_MS),
    );
  }

  /**
   * The machine with this MAC has an address of the group: it answered a question, or announced the
   * address.
   */
  heardHolder(
    group: Group,
    { address, mac }: { readonly address: string; readonly mac: string },
    now: Instant,
  ): void {
    const { candidates, node, peers, questions, status, table } = this.#options;
    const mine = this.#ownClaim(group);
    if (table.isOwnMac(mac)) {
      // Another speaker answers for this node, or another program on it does. So its clients come
      // here.
      if (
        mine === undefined &&
        group.vacancy !== undefined &&
        status.canClaim &&
        candidates.reach(group, node) > 0
      ) {
        this.#claim(group, "Resumed", now);
      }
      return;
    }
    if (questions.isProxy(mac)) return;
    const holder = peers.byMac(mac);
    // Users must not look for a foreign machine if it may be one of their nodes.
    const use = { address, mac, node: holder?.node, strangers: peers.strangers };
    if (mine?.entry.state === "claim") {
      this.#defend(group, use, holder, now);
    } else if (mine === undefined && group.vacancy !== undefined && this.#counts(group, holder)) {
      questions.answered(group, use, now);
    }
  }

  /**
   * Whether an answer means that the group is taken. A majority takes it from a node that is dead,
   * or that gives it away. That node's MAC doesn't count, because a stand-in or a switch may still
   * answer with it.
   */
  #counts(group: Group, holder: Peer | undefined): boolean {
    if (holder === undefined || !this.#options.own.facts.inMajority) return true;
    return (
      holder.state !== "dead" && holder.node !== group.leader && holder.node !== group.lostLeader
    );
  }

  /**
   * Another machine uses an address that this node leads. This node gives way if it's a newcomer,
   * or has no majority.
   */
  #defend(group: Group, use: AddressUse, holder: Peer | undefined, now: Instant): void {
    const { announcements, emit, own, questions } = this.#options;
    // Between two speakers that receive each other's messages, the claims decide. They can be
    // slower than an announcement.
    if (
      holder?.isHeard === true &&
      (holder.claimOn(use.address) !== undefined || now < group.takenAt + CLAIM_ARRIVES_MS)
    ) {
      return;
    }
    const isNewcomer =
      now < group.takenAt + NEWCOMER_MS && (holder === undefined || holder.isHeard);
    if (!own.facts.inMajority || isNewcomer) {
      this.#lose(group, "InUse");
      group.answersLate ||= isNewcomer && holder === undefined;
      questions.answered(group, use, now);
    } else if (holder?.isHeard !== true && now >= group.defendedAt + DEFEND_MS) {
      group.defendedAt = now;
      announcements.repeat(group);
      emit({ kind: "inUse", ...use });
    }
  }

  /**
   * The deadline "doubt <group>" is due: a leader without a majority asks whether another machine
   * answers too.
   */
  doubtDue(group: Group, now: Instant): void {
    if (this.#ownClaim(group)?.entry.state !== "claim") return;
    this.#options.questions.ask(group);
    this.#doubt(group, now);
  }

  /** Undefined if the group has a leader that keeps it. */
  #vacancyOf(group: Group, best: NodeClaim | undefined, now: Instant): Vacancy | undefined {
    const isGiven = best?.entry.state === "releasing";
    if (best !== undefined && !isGiven && !this.#isForfeited(group)) return undefined;
    if (group.vacancy !== undefined) return group.vacancy;
    if (isGiven) return { since: now, holdMs: RELEASE_HOLDS_MS, reason: "FirstInRank" };
    if (best !== undefined) {
      return { since: now, holdMs: FORFEIT_AFTER_MS, reason: "LeaderNotFresh" };
    }
    const { candidates, peers } = this.#options;
    const lost = peers.get(group.lostLeader ?? "");
    // If the previous leader runs and can announce the group, it lost to a better claim. This node
    // receives that claim soon.
    const hasYielded = lost?.isAttended === true && candidates.reach(group, lost.node) > 0;
    return {
      since: now,
      holdMs: hasYielded ? RELEASE_HOLDS_MS : 0,
      reason: lost === undefined || lost.isReady ? "FirstInRank" : "LeaderDead",
    };
  }

  /**
   * True if the leader may no longer announce the group, but can't react. That is, it has no
   * speaker, or receives no changes from the API server. Without a speaker, it also loses the group
   * if its node isn't ready. Only a node that receives these changes can decide this.
   */
  #isForfeited({ leader = "", scores }: Group): boolean {
    const { status, peers } = this.#options;
    const peer = peers.get(leader);
    if (!status.fresh || peer === undefined) return false;
    if (!peer.isServing) return !scores.has(leader) || status.notReady.has(leader);
    return !scores.has(leader) && peer.list?.facts.fresh === false;
  }

  /** Continues to lead the group, or hands it over. */
  #keep(group: Group, { entry }: NodeClaim, now: Instant): void {
    const { announcements, candidates, node, peers, status, table } = this.#options;
    if (!table.canAnnounce(group)) return this.#lose(group, "NoUsableInterface");
    // An address that has joined the group follows it.
    this.#publish(group, entry);
    if (entry.state === "releasing") {
      const to = peers.get(entry.successor ?? "");
      if (to?.isPresent !== true || !to.isReady) {
        this.#handOver(group, entry, candidates.successor(group), now);
      }
      return;
    }
    this.#doubt(group, now);
    const heir = this.#heirOf(group, now);
    group.hasNewPreferences = false;
    if (heir === node) announcements.announce(group, "GroupMerged");
    else if (heir === undefined) this.#lose(group, status.stopping ? "Stopping" : "NotEligible");
    else this.#handOver(group, entry, heir, now);
  }

  /**
   * The node that should lead the group instead of this one. This node if it keeps the group,
   * undefined if there is none.
   */
  #heirOf(group: Group, now: Instant): string | undefined {
    const { candidates, failback, node } = this.#options;
    const reach = candidates.reach(group, node);
    if (reach < group.rows.size) {
      const to = candidates.successor(group);
      if (to !== undefined && candidates.reach(group, to) > reach) return to;
      if (reach === 0) return undefined;
    }
    // A new node changes the order of all next hops. If they followed it, most connections of the
    // cluster would break.
    if (failback === "rank" && !group.isNextHop) return candidates.betterRanked(group) ?? node;
    group.isYoung &&= now < group.takenAt + YOUNG_MS;
    const preferred = group.hasNewPreferences ? candidates.preferred(group) : undefined;
    return preferred ?? (group.isYoung ? candidates.newcomer(group, now) : undefined) ?? node;
  }

  #claim(group: Group, reason: LeadReason, now: Instant): void {
    const { announcements, own, peers, wallMs } = this.#options;
    const terms = [...group.rows.keys()].map((address) =>
      Math.max(peers.highestTerm(address), own.get(address)?.term ?? 0),
    );
    this.#publish(group, {
      state: "claim",
      term: Math.max(...terms.map((term) => term + 1), Math.floor(wallMs(now))),
    });
    this.#setLeader(group, this.#ownClaim(group));
    group.hasNewPreferences = false;
    announcements.announce(group, reason);
    this.#doubt(group, now);
  }

  #doubt(group: Group, now: Instant): void {
    if (!this.#options.own.facts.inMajority) {
      this.#options.deadlines.setEarlier(`doubt ${group.name}`, now + DOUBT_MS);
    }
  }

  /**
   * Continues to answer, and asks `to` to take the group. The time limit stays the same if there
   * was another successor.
   */
  #handOver(
    group: Group,
    { state, term, successor }: ClaimEntry,
    to: string | undefined,
    now: Instant,
  ): void {
    const { announcements, candidates, deadlines } = this.#options;
    if (to === undefined || successor === to) return;
    if (state === "claim") deadlines.set(`handover ${group.name}`, now + HANDOVER_MS);
    this.#publish(group, { state: "releasing", term, successor: to });
    candidates.setHeir(group, to);
    announcements.handOver(group, to);
  }

  /** Gives all addresses of the group the same entry in this node's list. */
  #publish(group: Group, entry: Omit<ClaimEntry, "address">): void {
    for (const address of group.rows.keys()) this.#options.own.set({ ...entry, address });
  }

  /** Stops answering for the group. */
  #lose(group: Group, reason: LostReason): void {
    const { announcements, own } = this.#options;
    for (const address of group.rows.keys()) own.remove(address);
    this.#setLeader(group, this.#bestClaim(group));
    announcements.end(group, reason);
  }

  /**
   * True if no node can announce the group, and this one would lead it if it had a suitable
   * interface. So only one node reports the problem.
   */
  #isBlocked(group: Group): boolean {
    const { candidates, node, peers, status } = this.#options;
    if (
      group.leader !== undefined ||
      !status.canClaim ||
      group.order.some((other) => candidates.reach(group, other) > 0)
    ) {
      return false;
    }
    return (
      group.order.find((other) => other === node || peers.get(other)?.isReady === true) === node
    );
  }
}
