/**
 * Membership in the style of SWIM (Das, Gupta, and Motivala, 2002) and HashiCorp's memberlist: the
 * state of each other speaker, and how a rumor changes it.
 *
 * - `alive`: the member acknowledges probes.
 * - `suspect`: a direct and an indirect probe have failed. The member keeps its VIPs.
 * - `left`: the member has announced that it doesn't serve, because it has stopped or is still
 *   starting. It keeps its VIPs.
 * - `dead`: the failure detector has given up on the member, or has never seen it. It has no VIPs.
 *
 * Only a member itself increases its incarnation, which refutes all that was said about it before
 * (SWIM §4.2). Only this node's own failure detector makes a member suspect or dead.
 */

import type { ListedPeer } from "../election-protocol.ts";
import { MAX_PEERS, type MemberState, type Rumor } from "../messages/message.ts";
import { ObserverRing } from "./observers.ts";

/** The speaker of another node, as this speaker sees it. */
export interface Member {
  readonly node: string;
  /**
   * The IP address of the member's pod, from the API server. Messages go here, and never to the
   * source of a datagram, which can be forged.
   */
  readonly address: string;
  readonly state: MemberState;
  /** SWIM's incarnation number, which only the member increases. 0 if it was never seen. */
  readonly incarnation: number;
  /** The member is dead, and its node's kernel doesn't answer either. */
  readonly isDown: boolean;
}

type Entry = { -readonly [Field in keyof Member]: Member[Field] } & { isListed: boolean };

/** What the caller must do after `Membership.merge` has applied a rumor. */
export type MergeResult =
  /** Nothing. */
  | "done"
  /** Probe the member, because the rumor and this node disagree on whether the member is dead. */
  | "verify"
  /** Tell all members that this node is alive. */
  | "refuted";

export interface MembershipEvents {
  /** The member's state or incarnation has changed. */
  changed(member: Member, before: MemberState): void;
  /** The member is dead, and has no pod any more. */
  forgotten(node: string): void;
}

/** The member list of this speaker: all other speakers, with their states. */
export class Membership {
  readonly node: string;
  readonly #events: MembershipEvents;
  readonly #members = new Map<string, Entry>();
  #incarnation: number;
  #state: "alive" | "left" = "left";
  #isListed = false;
  #nodes: readonly string[] | undefined;
  #ring: ObserverRing | undefined;

  constructor(node: string, incarnation: number, events: MembershipEvents) {
    this.node = node;
    this.#incarnation = incarnation;
    this.#events = events;
  }

  /** Whether the API server's list of speaker pods has arrived. */
  get isListed(): boolean {
    return this.#isListed;
  }

  /** Number of other members, in any state. */
  get size(): number {
    return this.#members.size;
  }

  /** All members and this node. It's the same array until a member is added or forgotten. */
  get nodes(): readonly string[] {
    this.#nodes ??= [this.node, ...this.#members.keys()];
    return this.#nodes;
  }

  /** All members and this node, in the order of the probe schedule. */
  get ring(): ObserverRing {
    this.#ring ??= new ObserverRing(this.nodes);
    return this.#ring;
  }

  get(node: string | undefined): Member | undefined {
    return node === undefined ? undefined : this.#members.get(node);
  }

  all(): MapIterator<Member> {
    return this.#members.values();
  }

  /** What this node knows about a member or itself. */
  rumorAbout(node: string): Rumor | undefined {
    if (node === this.node) {
      return { node, incarnation: this.#incarnation, state: this.#state, isDown: false };
    }
    const member = this.#members.get(node);
    if (member === undefined) return undefined;
    return { node, incarnation: member.incarnation, state: member.state, isDown: member.isDown };
  }

  /** Applies the API server's list of speakers. A member without a pod stays until it's dead. */
  setListed(peers: readonly ListedPeer[]): void {
    this.#isListed = true;
    for (const member of this.#members.values()) member.isListed = false;
    for (const { node, address } of peers) {
      const member = this.#members.get(node) ?? this.#add(node, address);
      if (member === undefined) continue;
      member.address = address;
      member.isListed = true;
    }
    for (const member of this.#members.values()) this.#forgetIfGone(member);
  }

  /** Sets this speaker's own state, with a new incarnation, when it begins to serve or stops. */
  announce(state: "alive" | "left"): void {
    this.#state = state;
    this.#incarnation += 1;
  }

  /** Applies what another member says about a node, which can be this one. */
  merge(rumor: Rumor): MergeResult {
    if (rumor.node === this.node) return this.#refute(rumor);
    const member = this.#members.get(rumor.node);
    if (member === undefined || rumor.incarnation < member.incarnation) return "done";
    if (rumor.state === "dead" || rumor.incarnation === member.incarnation) {
      return (rumor.state === "dead") === (member.state === "dead") ? "done" : "verify";
    }
    member.incarnation = rumor.incarnation;
    this.declare(member, rumor.state === "left" ? "left" : "alive");
    return "done";
  }

  /** Sets the state of a member. */
  declare({ node }: Member, state: MemberState, isDown = false): void {
    const member = this.#members.get(node);
    if (member === undefined) return;
    const before = member.state;
    member.state = state;
    member.isDown = isDown;
    this.#events.changed(member, before);
    this.#forgetIfGone(member);
  }

  /** Answers a rumor that this speaker is suspect or dead by increasing its incarnation. */
  #refute({ incarnation, state }: Rumor): MergeResult {
    // A higher incarnation comes from an earlier process on this node, whose clock was ahead.
    const isNewer = incarnation > this.#incarnation;
    const isReportedFailed = this.#state === "alive" && state !== "alive";
    const isCurrentReport = isReportedFailed && incarnation === this.#incarnation;
    if (!isNewer && !isCurrentReport) return "done";
    this.#incarnation = incarnation + 1;
    // A suspicion needs no broadcast: only this node's observers know of it, and the next
    // acknowledgement tells them the new incarnation.
    return state === "suspect" ? "done" : "refuted";
  }

  #add(node: string, address: string): Entry | undefined {
    if (node === this.node || this.#members.size >= MAX_PEERS) return undefined;
    const member: Entry = {
      node,
      address,
      state: "dead",
      incarnation: 0,
      isDown: false,
      isListed: true,
    };
    this.#members.set(node, member);
    this.#nodes = undefined;
    this.#ring = undefined;
    return member;
  }

  #forgetIfGone({ node, state, isListed }: Entry): void {
    if (isListed || state !== "dead" || !this.#members.delete(node)) return;
    this.#nodes = undefined;
    this.#ring = undefined;
    this.#events.forgotten(node);
  }
}

/** Whether the member is alive or suspect, so that it can be elected. */
export function isRunning(member: Member | undefined): boolean {
  return member?.state === "alive" || member?.state === "suspect";
}
