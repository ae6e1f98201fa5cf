/**
 * Another node: the state of its speaker, the last list that it published, and which of its claims
 * count. The list remains valid without the speaker, because the node's kernel continues to forward
 * traffic.
 */
import type { Instant } from "../../machine.ts";
import { isActive, type ListCopy } from "./claim-list.ts";
import type { NodeClaim } from "./claim-order.ts";
import type { ElectionMember } from "./claims-protocol.ts";

export class Peer {
  readonly node: string;
  state: ElectionMember["state"];
  /**
   * The last list that its speaker published. A speaker that starts publishes a list only after it
   * has learned what its node led before.
   */
  list: ListCopy | undefined;
  /** When its first list arrived. */
  knownSince: Instant = Infinity;
  /**
   * The claims don't count, because the node died or had no speaker for too long. They count again
   * if the speaker that made them turns out to be alive.
   */
  isVoid = false;
  /** The highest known boot id of the node. */
  newestBoot = 0;
  /** Boot id of a speaker that has published no list yet, and whether it has loaded its table. */
  startingBoot = 0;
  isStartReady = false;
  /** A version that is newer than the copy. Undefined if the copy is up to date. */
  behind: { readonly boot: number; readonly version: number } | undefined;
  /** When this node last requested the list. */
  requestedAt: Instant = -Infinity;
  isSuspected = false;
  /** When the last heartbeat arrived from its speaker. */
  saidAt: Instant = -Infinity;

  constructor({ node, state }: ElectionMember) {
    this.node = node;
    this.state = state;
  }

  /** Its speaker runs, as far as membership knows. */
  get isPresent(): boolean {
    return this.state === "alive";
  }

  /** Its speaker runs, and its heartbeats arrive. */
  get isHeard(): boolean {
    return this.isPresent && !this.isSuspected;
  }

  /** Its speaker runs and has published a list since it started. */
  get isAttended(): boolean {
    return (
      this.isPresent &&
      !this.isVoid &&
      this.list !== undefined &&
      this.list.boot === this.newestBoot
    );
  }

  /** Its speaker can answer for the node's addresses. */
  get isServing(): boolean {
    return this.isAttended && this.isHeard;
  }

  /** Its speaker runs, but hasn't published a list since it started. */
  get isStarting(): boolean {
    return (
      this.isPresent &&
      !this.isAttended &&
      this.startingBoot > 0 &&
      this.startingBoot === this.newestBoot
    );
  }

  /** No speaker on this node has ever published a list, but one may start. */
  get isExpected(): boolean {
    return this.list === undefined && this.state !== "dead";
  }

  /** Its speaker can take addresses, or will be able to in a moment. */
  get isReady(): boolean {
    return this.isAttended ? this.list?.facts.ready === true : this.isStarting && this.isStartReady;
  }

  /** The node's claim on the address. Undefined if there is none that counts. */
  claimOn(address: string): NodeClaim | undefined {
    if (this.isVoid || this.list === undefined) return undefined;
    const entry = this.list.get(address);
    return entry !== undefined && isActive(entry)
      ? { node: this.node, boot: this.list.boot, inMajority: this.list.facts.inMajority, entry }
      : undefined;
  }
}
