/**
 * What this node knows about one VIP now: who claims it, and which candidates come first. The state
 * machine asks only for what it needs, because ranking a thousand nodes takes time.
 */

import type { Instant, Random } from "../../machine.ts";
import type { OwnClaims } from "../claims/own-claims.ts";
import type { PeerClaims } from "../claims/peer-claims.ts";
import { beats, type NodeClaim } from "../claims/tie-break.ts";
import type { LeadReason } from "../election-protocol.ts";
import { isRunning, type Membership } from "../membership/membership.ts";
import type { Claim, NodeInfo } from "../messages/message.ts";
import { NEXT_HOP_WAIT_MS, SKEW_MS } from "../timing.ts";
import type { Backlog } from "./backlog.ts";
import type { FitCache } from "./fit-cache.ts";
import type { Vip } from "./vip-table.ts";

/** A backup waits a whole skew time for this number of better candidates, and less for others. */
const WHOLE_SKEWS = 3;
/**
 * The weights of a node's fitness, summed over the addresses of a group. An address in one of its
 * subnets outweighs all routed ones, and a routed one outweighs that the Node is Ready.
 */
const FITNESS = { inSubnet: 1e6, routed: 2, none: 0, ready: 1 } as const;

/** What the views of all VIPs share. */
export interface Surroundings {
  readonly membership: Membership;
  readonly own: OwnClaims;
  readonly peers: PeerClaims;
  readonly backlog: Backlog;
  readonly fits: FitCache;
  readonly random: Random;
  readonly failback: "sticky" | "rank";
  readonly notReady: ReadonlySet<string>;
  isReceiving(now: Instant): boolean;
  /** Converts an instant to Unix ms. */
  wallMs(now: Instant): number;
}

export class VipView {
  /** The best claim of another node that holds. */
  readonly rival: NodeClaim | undefined;
  readonly #vip: Vip;
  readonly #around: Surroundings;
  readonly #now: Instant;
  readonly #node: string;
  /** All claims of other nodes on the VIP's addresses. */
  readonly #claims: readonly (Claim & NodeClaim)[];
  #ownFitness: number | undefined;
  /** The candidates that rank before this node. */
  #ranksBefore: ReadonlySet<string> | undefined;

  constructor(vip: Vip, around: Surroundings, now: Instant) {
    this.#vip = vip;
    this.#around = around;
    this.#now = now;
    this.#node = around.membership.node;
    this.#claims = [...vip.rows.keys()].flatMap((address) =>
      [...(around.peers.on(address) ?? [])].map(([node, claim]) => {
        return { ...claim, node, hasQuorum: around.peers.infoOf(node)?.hasQuorum === true };
      }),
    );
    for (const claim of this.#claims) {
      if (claim.state === "conflict" || this.#isOverruled(claim.node)) continue;
      if (this.rival === undefined || beats(claim, this.rival)) this.rival = claim;
    }
  }

  get hasQuorum(): boolean {
    return this.#around.own.info.hasQuorum;
  }

  get isStopping(): boolean {
    return this.#around.own.info.isStopping;
  }

  get hasInterface(): boolean {
    return this.#fitOf(this.#around.own.info) > 0;
  }

  get isEligible(): boolean {
    return this.#fitness > 0;
  }

  /** A node that receives nothing takes nothing, because it can't know who answers. */
  get canTake(): boolean {
    return this.isEligible && this.#around.isReceiving(this.#now);
  }

  /** The term of a claim that this node already has on one of the VIP's addresses. */
  get inheritedTerm(): number | undefined {
    const claims = [...this.#vip.rows.keys()].flatMap((each) => this.#around.own.get(each) ?? []);
    const terms = claims.filter(({ state }) => state !== "conflict").map(({ term }) => term);
    return terms.length === 0 ? undefined : Math.max(...terms);
  }

  /** No node has a claim that holds, not even this one. */
  get isVacant(): boolean {
    return this.rival === undefined && this.inheritedTerm === undefined;
  }

  get isSuccessor(): boolean {
    return this.rival?.successor === this.#node;
  }

  /** False if the Service has the policy Local, and the rival's node has no pod any more. */
  get canRivalServe(): boolean {
    const node = this.rival?.node ?? "";
    return this.#vip.rows.values().some(({ localNodes }) => localNodes?.includes(node) ?? true);
  }

  get isRivalPending(): boolean {
    return this.#claims.some(({ node, state }) => node === this.rival?.node && state === "pending");
  }

  /** Another candidate has found the VIP at one of this node's MAC addresses. */
  get isReportedOwner(): boolean {
    const { macs } = this.#around.own.info;
    return this.#conflicts().some(({ mac }) => mac !== undefined && macs.includes(mac));
  }

  get hasConflictAhead(): boolean {
    return this.#conflicts().some(({ node }) => this.#isAhead(node));
  }

  /** The VIP has had no leader since this speaker knows it. */
  get isInitial(): boolean {
    return this.#vip.lastLeader === undefined && !this.#hasOverruledClaim;
  }

  get vacancyReason(): LeadReason {
    if (this.#hasOverruledClaim) return "LeaderNotFresh";
    const { lastLeader = this.#node } = this.#vip;
    return lastLeader === this.#node || this.isCandidate(lastLeader) ? "FirstInRank" : "LeaderDead";
  }

  /** False if the leader is overruled, or if it's down and this node has a quorum. */
  get needsProbe(): boolean {
    const last = this.#around.membership.get(this.#vip.lastLeader ?? "");
    return !this.#hasOverruledClaim && !(this.hasQuorum && last?.isDown === true);
  }

  /** No node has an interface for the VIP, and this one reports that. */
  get isBlocked(): boolean {
    const { membership } = this.#around;
    if (this.rival !== undefined || this.hasInterface || this.isStopping) return false;
    const running = this.#vip.order.filter((node) => {
      return node === this.#node || isRunning(membership.get(node));
    });
    return running[0] === this.#node && !running.some((node) => this.isCandidate(node));
  }

  random(): number {
    return this.#around.random.next();
  }

  /** Whether the rival wins against a claim of this node. */
  isBeaten(state: "leader" | "releasing", term: number): boolean {
    const own = { node: this.#node, hasQuorum: this.hasQuorum, state, term };
    return this.rival !== undefined && beats(this.rival, own);
  }

  /** Higher than all known terms. The clock keeps terms growing when all speakers restart. */
  newTerm(): number {
    const wallMs = Math.floor(this.#around.wallMs(this.#now));
    return Math.max(wallMs, ...this.#claims.map(({ term }) => term + 1));
  }

  /** An overruled leader stays until it sees a higher term than its own. */
  termAboveOverruled(term: number): number {
    const overruled = this.#claims.filter(({ node }) => this.#isOverruled(node));
    return Math.max(term, ...overruled.map((claim) => claim.term + 1));
  }

  /** Another node whose speaker runs, and that may lead the VIP. */
  isCandidate(node: string): boolean {
    return isRunning(this.#around.membership.get(node)) && this.#fitnessOf(node) > 0;
  }

  /**
   * How long this node leaves a vacancy to better candidates. Nodes with the same data compute the
   * same order, so the first one takes the VIP at once, and the others don't race for it.
   */
  takeoverDelayMs(vacantSince: Instant): number {
    const { order, isNextHop } = this.#vip;
    const first =
      isNextHop && this.isInitial ? this.#around.membership.get(order[0] ?? "") : undefined;
    const waitMs = first?.isDown === false ? NEXT_HOP_WAIT_MS : 0;
    const ahead = order.filter((node) => this.#isAhead(node));
    const backlogMs = ahead.some((node) => this.#mayBeBusy(node))
      ? this.#around.backlog.durationFrom(vacantSince)
      : 0;
    return waitMs + Math.max(0, backlogMs - SKEW_MS) + skewsAfter(ahead.length) * SKEW_MS;
  }

  /** A speaker that has the table, or is loading it. */
  #mayBeBusy(node: string): boolean {
    const { membership, peers } = this.#around;
    return membership.get(node)?.state !== "dead" && peers.infoOf(node)?.isSynced !== false;
  }

  /** The first in rank among the speakers that run or will start, if it hasn't started yet. */
  awaitedNode(): string | undefined {
    const first = this.#vip.order.find((node) => {
      return node === this.#node || this.isCandidate(node) || this.#isExpected(node);
    });
    return first !== undefined && this.#isExpected(first) ? first : undefined;
  }

  /** The node that should lead instead of this one. `awaited` is from `awaitedNode`. */
  successor(awaited: string | undefined): string | undefined {
    const vip = this.#vip;
    // A new node changes the order of all next hops, and following it would break connections.
    const failsBack = this.#around.failback === "rank" && !vip.isNextHop;
    const mayBePreempted =
      this.#around.own.info.isSynced && (failsBack || vip.hasNewScores || awaited !== undefined);
    const isFittest = this.#fitness === vip.rows.size * FITNESS.inSubnet + FITNESS.ready;
    if (isFittest && !mayBePreempted) return undefined;
    const best = this.#bestOther();
    if (best === undefined || !this.#isAhead(best)) return undefined;
    if (this.#fitnessOf(best) > this.#fitness) return best;
    const isPreferred = vip.hasNewScores && vip.scoreOf(best) > vip.scoreOf(this.#node);
    const isBestSynced = this.#around.peers.infoOf(best)?.isSynced === true;
    const preempts = isPreferred || failsBack || best === awaited;
    return mayBePreempted && isBestSynced && preempts ? best : undefined;
  }

  /** The best other candidate. Those without the API server come last: they may refuse the VIP. */
  #bestOther(): string | undefined {
    const all = this.#vip.order.filter((node) => this.isCandidate(node));
    const synced = all.filter((node) => this.#around.peers.infoOf(node)?.isSynced === true);
    let best: string | undefined;
    for (const node of synced.length > 0 ? synced : all) {
      if (best === undefined || this.#fitnessOf(node) > this.#fitnessOf(best)) best = node;
    }
    return best;
  }

  /** Fitter nodes come first, and equally fit ones in order of rank. */
  #isAhead(node: string): boolean {
    if (node === this.#node) return false;
    const mayTake = this.isInitial && this.#mayTakeUnseen(node);
    if (!this.isCandidate(node) && !mayTake) return false;
    const fitness = mayTake ? this.#fitness : this.#fitnessOf(node);
    if (fitness !== this.#fitness) return fitness > this.#fitness;
    const { order } = this.#vip;
    this.#ranksBefore ??= new Set(order.slice(0, Math.max(0, order.indexOf(this.#node))));
    return this.#ranksBefore.has(node);
  }

  /**
   * A speaker that is still starting. Without a quorum, also the first in rank: it may run behind a
   * closed port, and all nodes would announce the VIP at once.
   */
  #mayTakeUnseen(node: string): boolean {
    const isStarting = this.#around.membership.get(node)?.state === "left";
    const mayBeHidden = !this.hasQuorum && node === this.#vip.order[0];
    return this.#isExpected(node) && (isStarting || mayBeHidden);
  }

  /** A member that has a pod, but has never published its claims. */
  #isExpected(node: string): boolean {
    const { membership, peers } = this.#around;
    return membership.get(node) !== undefined && peers.infoOf(node) === undefined;
  }

  /**
   * A leader hands over when a fitter node exists. If it can't, because it has no speaker or no API
   * server, the fitter node ignores its claim.
   */
  #isOverruled(node: string): boolean {
    const { membership, own, peers } = this.#around;
    const canReact = membership.get(node)?.state === "alive" && peers.infoOf(node)?.isSynced;
    return canReact !== true && own.info.isSynced && this.#fitness > this.#fitnessOf(node);
  }

  get #hasOverruledClaim(): boolean {
    return this.rival === undefined && this.#claims.some(({ state }) => state !== "conflict");
  }

  #conflicts(): (Claim & NodeClaim)[] {
    return this.#claims.filter(({ state, node }) => state === "conflict" && this.isCandidate(node));
  }

  get #fitness(): number {
    this.#ownFitness ??= this.#fitnessOf(this.#node);
    return this.#ownFitness;
  }

  /** How well the node could serve the VIP. 0 if it isn't eligible. */
  #fitnessOf(node: string): number {
    const { own, peers, notReady } = this.#around;
    const info = node === this.#node ? own.info : peers.infoOf(node);
    if (info === undefined || info.isStopping || !this.#vip.hasCandidate(node)) return 0;
    const fit = this.#fitOf(info);
    return fit === 0 || notReady.has(node) ? fit : fit + FITNESS.ready;
  }

  #fitOf({ interfaces }: NodeInfo): number {
    let sum = 0;
    for (const row of this.#vip.rows.values()) {
      sum += FITNESS[this.#around.fits.of(interfaces, row)];
    }
    return sum;
  }
}

/**
 * Every node has its own turn, or else all would act at once when the first ones fail. But no turn
 * is far away, because nodes with different data can wait for each other.
 */
function skewsAfter(candidates: number): number {
  if (candidates <= WHOLE_SKEWS) return candidates;
  return WHOLE_SKEWS + Math.log2(candidates - WHOLE_SKEWS + 1);
}
