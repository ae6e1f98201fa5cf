/** Reports members for logs, events, and metrics. Nothing here affects the election. */

import type { Instant } from "../../state-machine/machine.ts";
import type { MemberOutput, PeerState } from "../election-protocol.ts";
import { isRunning, type Member, type Membership } from "./membership.ts";

/**
 * How long a dead speaker's kernel must answer before the user is told to check the speakers' port.
 * `member`: the speaker was running before. `absent`: the speaker was never seen or has left, so
 * its node may still be pulling the image.
 */
export const UNREACHABLE_AFTER_MS = { member: 5_000, absent: 90_000 } as const;
/** Incarnations count from the start of a process in Unix ms, so only a new one adds this many. */
const RESTART_JUMP = 1_000;

/** Turns changes of the membership into outputs for the user, and reports each problem once. */
export class MemberReports {
  readonly #membership: Membership;
  readonly #emit: (output: MemberOutput) => void;
  readonly #states = new Map<string, PeerState>();
  readonly #lastAliveAs = new Map<string, number>();
  /** When to report a dead member whose kernel answers. */
  readonly #unreachableAt = new Map<string, Instant | "reported">();
  readonly #withOtherKey = new Set<string>();
  readonly #unreadable = new Set<string>();
  /** The members whose kernel has answered, even if their speaker never has. */
  readonly #withKernelAnswer = new Set<string>();

  constructor(membership: Membership, emit: (output: MemberOutput) => void) {
    this.#membership = membership;
    this.#emit = emit;
  }

  changed(member: Member, wasRunning: boolean, now: Instant): void {
    const { node, incarnation } = member;
    const state = peerStateOf(member);
    const jump = incarnation - (this.#lastAliveAs.get(node) ?? incarnation);
    if (state === "alive") this.#lastAliveAs.set(node, incarnation);
    this.#setState(node, state, state === "alive" && jump > RESTART_JUMP);
    this.#endUnreachable(node);
    if (state === "away" && member.state === "dead" && wasRunning) {
      this.#unreachableAt.set(node, now + UNREACHABLE_AFTER_MS.member);
    }
  }

  /** Reports that the failure detector is about to declare the member's node down. */
  down({ node, incarnation }: Member, silentForMs: number, isObserved: boolean): void {
    const wasHeard = incarnation > 0 || this.#withKernelAnswer.has(node);
    const report = { kind: "nodeDown", node, silentForMs, isObserved } as const;
    this.#emit(wasHeard ? report : { ...report, neverHeard: true });
  }

  kernelAnswered(address: string, now: Instant): void {
    for (const { node, state, address: own } of this.#membership.all()) {
      if (state !== "dead" || own !== address) continue;
      this.#withKernelAnswer.add(node);
      const reportAt = this.#unreachableAt.get(node) ?? now + UNREACHABLE_AFTER_MS.absent;
      if (reportAt === "reported") continue;
      this.#unreachableAt.set(node, now < reportAt ? reportAt : "reported");
      if (now >= reportAt) this.#emit({ kind: "unreachable", node, isUnreachable: true });
    }
  }

  /** Reports that a dead member at this address encrypts with a key that this speaker lacks. */
  otherKey(address: string): void {
    for (const { node, state, address: own } of this.#membership.all()) {
      if (state !== "dead" || own !== address || this.#withOtherKey.has(node)) continue;
      this.#withOtherKey.add(node);
      this.#unreachableAt.set(node, "reported");
      this.#emit({ kind: "unreachable", node, isUnreachable: true, hasOtherKey: true });
    }
  }

  /** Reports once that the member at this address has the right key, but an unknown format. */
  unreadable(address: string): void {
    for (const { node, address: own } of this.#membership.all()) {
      if (own !== address || this.#unreadable.has(node)) continue;
      this.#unreadable.add(node);
      this.#emit({ kind: "unreadable", node });
    }
  }

  forget(node: string): void {
    this.#unreadable.delete(node);
    this.#endUnreachable(node);
    if (this.#states.get(node) === "down") this.#setState(node, "away");
    this.#states.delete(node);
    this.#lastAliveAs.delete(node);
    this.#withKernelAnswer.delete(node);
  }

  #setState(node: string, state: PeerState, isRestarted = false): void {
    const before = this.#states.get(node);
    this.#states.set(node, state);
    if (state === before) return;
    this.#emit({ kind: "member", node, state, before, ...(isRestarted && { isRestarted }) });
  }

  #endUnreachable(node: string): void {
    const wasReported = this.#unreachableAt.get(node) === "reported";
    this.#unreachableAt.delete(node);
    this.#withOtherKey.delete(node);
    if (wasReported) this.#emit({ kind: "unreachable", node, isUnreachable: false });
  }
}

function peerStateOf(member: Member): PeerState {
  if (isRunning(member)) return "alive";
  return member.isDown ? "down" : "away";
}
