/**
 * Compares the nodes that could lead one VIP. `lib/placement/order.ts` defines a node's priority.
 * This file computes each priority from what the speakers have published, and answers the three
 * questions that the election asks:
 *
 * 1. The VIP has no leader. Which nodes may take it before this one? See `takesOverEarlier`.
 * 2. This node leads. Should it hand the VIP over, and to whom? See `successor`.
 * 3. Another node leads, but can't hand over. May this node take the VIP? See `preempts`.
 *
 * For example, node A leads a VIP that is in the subnet of A and B, but not in that of C.
 *
 * - A loses power. B takes the VIP at once, and C would follow 1.5 s later (question 1).
 * - Or A's Node gets the label that excludes it from load balancers. A hands over to B (2).
 * - Or A gets that label, but has lost the API server and doesn't know. B takes the VIP (3).
 *
 * Questions 2 and 3 cut the connections through a working leader, so they ignore advantages that
 * are too recent to be trusted. Question 1 uses the present state.
 */

import { INTERFACE_SCORES } from "../../../lib/placement/interface-match.ts";
import {
  comparePriorities,
  compareSuitability,
  type Priority,
} from "../../../lib/placement/order.ts";
import { isRunning } from "../membership/membership.ts";
import type { MemberInfo } from "../messages/message.ts";
import { hasAddress, interfacesAs, isInSubnet } from "./interfaces.ts";
import type { Role } from "./preempt-delay.ts";
import { hasStaleRules } from "./readiness.ts";
import type { VipContext } from "./vip-context.ts";
import type { RankOrder, Vip } from "./vip-table.ts";

/** The nodes that could lead one VIP, as this node sees them at one moment. */
export class VipCandidates {
  readonly #vip: Vip;
  readonly #context: VipContext;
  /** The name of this node. */
  readonly #node: string;
  /** The node on which MetalLB still serves the VIP. While there is one, no other is eligible. */
  readonly #metalLbNode: string | undefined;
  readonly #formerLeader: string | undefined;

  /** @param formerLeader the node that led the VIP last, if it has no leader now */
  constructor(vip: Vip, context: VipContext, formerLeader: string | undefined) {
    this.#vip = vip;
    this.#context = context;
    this.#node = context.membership.node;
    this.#formerLeader = formerLeader;
    this.#metalLbNode = servingMetalLbNode(vip, context);
  }

  /** The nodes that the configuration allows and that have a speaker pod, by MetalLB's hash. */
  get nodes(): readonly string[] {
    return this.#rankOrder.nodes;
  }

  /** Whether this node has an interface on which it could announce the VIP. */
  get hasInterface(): boolean {
    return this.#interfaceScoreOf(this.#node, this.#context.own.info, "leader") > 0;
  }

  /** Whether this node may keep the VIP if it leads it. For that, it needs no interface. */
  get isAllowed(): boolean {
    return this.#priorityOf(this.#node, "leader") !== undefined;
  }

  /** Whether this node has only terminating pods, while another candidate has a ready one. */
  get isTerminating(): boolean {
    return this.#vip.candidateOf(this.#node)?.isTerminating === true;
  }

  /**
   * Whether the node may lead the VIP: the configuration allows it, it has a usable interface, and
   * its speaker isn't shutting down.
   */
  isEligible(node: string): boolean {
    return this.#priorityOf(node, "backup") !== undefined;
  }

  /** Whether the node is another member, whose speaker runs and may lead the VIP. */
  isCandidate(node: string): boolean {
    return isRunning(this.#context.membership.get(node)) && this.isEligible(node);
  }

  /**
   * Whether `node` comes before this node when the VIP has no leader.
   *
   * @param isInitial the VIP has never had a leader, so a speaker that is still starting counts too
   */
  takesOverEarlier(node: string, isInitial: boolean): boolean {
    const { own, membership } = this.#context;
    const self = this.#priorityInVacancy(this.#node);
    const member = membership.get(node);
    const isStarting = isInitial && member?.isDown === false && this.#isYetToPublish(node);
    if (self === undefined || !(isStarting || isRunning(member))) return false;
    // The interfaces of a starting speaker aren't known yet. They are probably like this node's.
    const other = this.#priorityInVacancy(node, isStarting ? own.info : this.#infoOf(node));
    return other !== undefined && this.#compare(other, self) < 0;
  }

  /**
   * The node to which this node, as the leader, should hand the VIP over. Undefined if no node has
   * a higher priority. A node that is suspect or has lost the API server may fail to take the VIP,
   * so it's chosen only if there is no other.
   *
   * @param isNew the VIP is in its first minute, in which it moves to its first node in rank
   * @param after a successor that didn't take the VIP. If it's still a candidate, only the nodes
   *   with a lower priority count.
   */
  successor(isNew: boolean, after?: string): string | undefined {
    const { membership, own, peers } = this.#context;
    const byRank = isNew && this.#hasFirstStarted;
    const leader = this.#priorityOf(this.#node, "leader");
    const isAhead = (other: Priority): boolean => {
      if (leader === undefined || other.interfaceScore > leader.interfaceScore) return true;
      // All other reasons come from the API server, and this node's copy of them may be outdated.
      if (!own.info.isSynced) return false;
      // A preference or a better rank isn't worth a move to a node without the API server.
      if (peers.infoOf(other.node)?.isSynced !== true) return compareSuitability(other, leader) < 0;
      return this.#compare(other, leader, byRank) < 0;
    };
    const ahead = membership.nodes
      .filter((node) => isRunning(membership.get(node)))
      .flatMap((node) => this.#priorityAgainst(leader, node) ?? [])
      .filter(isAhead)
      .sort((a, b) => this.#compare(a, b, byRank))
      .map(({ node }) => node);
    const untried = after === undefined ? ahead : ahead.slice(ahead.indexOf(after) + 1);
    return untried.find((node) => this.#isAliveAndSynced(node)) ?? untried[0];
  }

  /**
   * Whether this node takes the VIP from the leader `node` without a handover. Normally, a leader
   * hands over by itself when a more suitable node exists. It can't if its speaker is silent or has
   * lost the API server, so the more suitable node then ignores its claim. An isolated node
   * preempts nobody, because it can't know the leader's state.
   */
  preempts(node: string): boolean {
    const context = this.#context;
    if (this.#isAliveAndSynced(node) || !context.own.info.isSynced) return false;
    if (context.isIsolated()) return false;
    const leader = this.#priorityOf(node, "leader");
    const self = this.#priorityAgainst(leader, this.#node);
    return self !== undefined && (leader === undefined || compareSuitability(self, leader) < 0);
  }

  get #rankOrder(): RankOrder {
    return this.#vip.orderAmong(this.#context.membership.nodes);
  }

  /** Whether the member's speaker answers probes, and is up to date with the API server. */
  #isAliveAndSynced(node: string): boolean {
    const { membership, peers } = this.#context;
    return membership.get(node)?.state === "alive" && peers.infoOf(node)?.isSynced === true;
  }

  /** Whether the node has a speaker pod, but that speaker has never published anything. */
  #isYetToPublish(node: string): boolean {
    const { membership, peers } = this.#context;
    return membership.get(node) !== undefined && peers.infoOf(node) === undefined;
  }

  /**
   * Whether the speaker of the VIP's first node in rank has started. If a new VIP moved by rank
   * before then, it would go to the second node first, and so move twice.
   */
  get #hasFirstStarted(): boolean {
    const first = this.nodes.find((node) => {
      return node === this.#node || this.isCandidate(node) || this.#isYetToPublish(node);
    });
    return first === undefined || !this.#isYetToPublish(first);
  }

  /** Negative if `a` has the higher priority. With `byRank`, being the leader is no advantage. */
  #compare(a: Priority, b: Priority, byRank = false): number {
    return comparePriorities(a, b, {
      isSticky: !byRank && this.#context.failback === "sticky",
      rankOf: (node) => this.#rankOrder.ranks.get(node) ?? Infinity,
    });
  }

  #infoOf(node: string): MemberInfo | undefined {
    const { own, peers } = this.#context;
    return node === this.#node ? own.info : peers.infoOf(node);
  }

  /**
   * The priority with which a node competes for a VIP without a leader. The node that led the VIP
   * last still counts as its leader, unless it lacks the API server, and may not know of the VIP.
   */
  #priorityInVacancy(node: string, info = this.#infoOf(node)): Priority | undefined {
    const isFormer =
      node === this.#formerLeader && this.isEligible(node) && info?.isSynced === true;
    return this.#priorityOf(node, isFormer ? "leader" : "backup", info);
  }

  /** The node's priority for the VIP. Undefined if the node can't have the role. */
  #priorityOf(node: string, role: Role, info = this.#infoOf(node)): Priority | undefined {
    const candidate = this.#vip.candidateOf(node);
    const isAllowed = (this.#metalLbNode ?? node) === node;
    if (candidate === undefined || info === undefined) return undefined;
    if (info.isStopping || !isAllowed) return undefined;
    const interfaceScore = this.#interfaceScoreOf(node, info, role);
    // A node that has only just lost its link or its IPv6 addresses is the last choice.
    const hasInterface = interfaceScore > 0 || this.#interfaceScoreOf(node, info, "leader") > 0;
    if (!hasInterface && role !== "leader") return undefined;
    const isReady = this.#context.readiness.countsAsReady(node, role, info);
    const isCordoned = candidate.isCordoned === true && info.ignoresCordon !== true;
    return { ...candidate, interfaceScore, isReady, isCordoned, isLeader: role === "leader" };
  }

  /** The priority with which a node competes against a leader, which may no longer be allowed. */
  #priorityAgainst(leader: Priority | undefined, node: string): Priority | undefined {
    if (leader === undefined) return this.#priorityOf(node, "backup");
    const published = this.#infoOf(node);
    if (published === undefined) return undefined;
    // A leader without its link can't serve, so it doesn't wait for another node's new addresses.
    const hasLostLink = this.#hasLostLink(leader);
    const info = hasLostLink ? withoutFormerSubnets(published) : published;
    const priority = this.#priorityOf(node, "successor", info);
    if (priority === undefined) return undefined;
    // But nothing is worth a move to a node that has no link to the VIP's subnet either.
    if (hasLostLink && priority.interfaceScore < INTERFACE_SCORES.inSubnet) return undefined;
    // A NotReady leader yields because its kube-proxy rules are stale. Being Ready is therefore no
    // advantage for a node whose own rules are stale too.
    const isReady = priority.isReady && (leader.isReady || !hasStaleRules(info));
    const competing = { ...priority, isReady };
    // Against a node that may fail to forward too, the leader counts as Ready. Otherwise, a
    // preference would move the VIP from one broken node to another.
    const isWorse = !isReady && compareSuitability(competing, { ...leader, isReady: true }) > 0;
    return isWorse ? undefined : competing;
  }

  /** Whether the leader is this node, and has lost its link to the VIP's subnet. */
  #hasLostLink({ node, interfaceScore }: Priority): boolean {
    if (node !== this.#node || interfaceScore >= INTERFACE_SCORES.inSubnet) return false;
    return this.#context.lostLinks().some((link) => isInSubnet(link, this.#vip.name));
  }

  /** How well the node's interfaces reach the VIP's network. 0 if none of them can announce it. */
  #interfaceScoreOf(node: string, info: MemberInfo, role: Role): number {
    const { interfaceMatches } = this.#context;
    const interfaces = interfacesAs(role, info.interfaces);
    let sum = 0;
    for (const row of this.#vip.rows.values()) {
      const match = interfaceMatches.of(interfaces, row, this.#vip.interfacesOf(node));
      const isOwn = match !== "none" && hasAddress(info.interfaces, row.address);
      sum += INTERFACE_SCORES[isOwn ? "own" : match];
    }
    return sum;
  }
}

function withoutFormerSubnets(info: MemberInfo): MemberInfo {
  return { ...info, interfaces: info.interfaces.map((each) => ({ ...each, former: undefined })) };
}

/**
 * The node on which MetalLB still serves the VIP, during a migration to Herald. The VIP stays there
 * even if MetalLB is too slow to answer an ARP probe. Undefined if the Service's status names a
 * node without a working MetalLB, because such a status is left over or forged.
 */
function servingMetalLbNode(vip: Vip, context: VipContext): string | undefined {
  const node = vip.metalLbNode;
  if (node === undefined || !context.metalLbNodes.has(node)) return undefined;
  const hasFailed = context.readiness.isNotReady(node) || context.membership.get(node)?.isDown;
  return vip.candidateOf(node) === undefined || hasFailed === true ? undefined : node;
}
