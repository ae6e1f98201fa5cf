/**
 * Asks the network before this node takes a group: "who has this address?" A machine that answers
 * keeps it. So a node that can't talk to the other speakers takes nothing from them, and an address
 * that another machine uses stays unused.
 *
 *     ask --(no answer within ANSWER_WITHIN_MS)--> free
 *     ask --(answer)--> in use --(a growing delay, or another host asks for the address)--> ask
 */
import { CONTROL_ADDRESS } from "../../layer2/neighbor-frames.ts";
import type { Instant, Random } from "../../machine.ts";
import type { ClaimsOutput } from "./claims-protocol.ts";
import type { Group, GroupTable } from "./group-table.ts";

/**
 * When to ask, counted from the first question. More than one, because a question or its answer can
 * get lost.
 */
const QUESTIONS_AT_MS: readonly number[] = [0, 35, 70];
/** Without an answer for this time, no machine has the address. */
export const ANSWER_WITHIN_MS = 100;
/** The same for an address of a machine that answered later than that. */
const LATE_ANSWER_WITHIN_MS = 1_000;
/**
 * Time from an answer to the next question. It doubles up to the second value, because most answers
 * stay the same.
 */
export const RETRY_MS = { first: 150, longest: 5_000 } as const;
/** If another host asks for the address, this time is enough. */
const RETRY_SOON_MS = 1_000;

/**
 * A machine answers for the address. `node`: it's this node. `strangers`: it may be one of these,
 * because their lists haven't arrived.
 */
export interface AddressUse {
  readonly address: string;
  readonly mac: string;
  readonly node: string | undefined;
  readonly strangers: readonly string[];
}

interface Question {
  /** When the first question is due, or was sent. */
  since: Instant;
  /** Number of questions sent. */
  asked: number;
  /** The MAC address that answered. */
  holder: string | undefined;
  answeredAt: Instant;
  retryMs: number;
  /** The waiting frames were read after the last question. */
  isRead: boolean;
}

export class ConflictDetector {
  readonly #table: GroupTable;
  readonly #emit: (output: ClaimsOutput) => void;
  readonly #random: Random;
  readonly #questions = new Map<string, Question>();
  /** MAC addresses of routers with proxy ARP. */
  readonly #proxies = new Set<string>();

  constructor(options: {
    readonly table: GroupTable;
    readonly emit: (output: ClaimsOutput) => void;
    readonly random: Random;
  }) {
    this.#table = options.table;
    this.#emit = options.emit;
    this.#random = options.random;
  }

  /** The machine that has the group. */
  holderOf(group: Group): string | undefined {
    return this.#questions.get(group.name)?.holder;
  }

  /**
   * Asks, or waits for answers. Returns when to call again. Undefined: no machine has the group, so
   * this node can take it now.
   */
  next(group: Group, now: Instant, delayMs: number): Instant | undefined {
    const question = this.#questions.get(group.name) ?? this.#begin(group, now + delayMs);
    if (now < question.since) return question.since;
    // If this process was late, the wait for an answer begins now.
    if (question.asked === 0) question.since = now;
    const withinMs = group.answersLate ? LATE_ANSWER_WITHIN_MS : ANSWER_WITHIN_MS;
    if (now >= question.since + withinMs) {
      if (!question.isRead) {
        // On a busy machine, answers may wait in the socket. They must be read before the silence
        // counts.
        question.isRead = true;
        this.#emit({ kind: "readFrames" });
        return now;
      }
      this.forget(group);
      return undefined;
    }
    if (now >= question.since + (QUESTIONS_AT_MS[question.asked] ?? Infinity)) {
      question.asked += 1;
      this.ask(group);
    }
    return question.since + (QUESTIONS_AT_MS[question.asked] ?? withinMs);
  }

  ask(group: Group): void {
    for (const row of group.rows.values()) {
      this.#emit({ kind: "whoHas", address: row.address, interfaces: this.#table.usableFor(row) });
    }
  }

  /** Looks for routers with proxy ARP. A speaker does this when it starts, because they answer late. */
  askControl(): void {
    this.#emit({ kind: "whoHas", address: CONTROL_ADDRESS, interfaces: this.#table.usable });
  }

  /** This MAC answered for the control address. */
  addProxy(mac: string): void {
    this.#proxies.add(mac);
  }

  isProxy(mac: string): boolean {
    return this.#proxies.has(mac);
  }

  /** Another machine has an address of the group. */
  answered(group: Group, use: AddressUse, now: Instant): void {
    const retryMs = Math.min(
      this.#questions.get(group.name)?.retryMs ?? RETRY_MS.first,
      RETRY_MS.longest,
    );
    const question = this.#begin(group, now + retryMs * (0.75 + this.#random.next() / 2));
    question.retryMs = 2 * retryMs;
    this.#emit({ kind: "inUse", ...use });
    question.holder = use.mac;
    question.answeredAt = now;
  }

  /** Another host wants the address. If the machine that had it is gone, that host must not wait. */
  wanted(group: Group, now: Instant): void {
    const question = this.#questions.get(group.name);
    if (question?.asked === 0 && question.holder !== undefined) {
      question.since = Math.min(question.since, Math.max(now, question.answeredAt + RETRY_SOON_MS));
    }
  }

  /** Another speaker leads the group, or this one. */
  forget(group: Group): void {
    const holder = this.holderOf(group);
    if (!this.#questions.delete(group.name) || holder === undefined) return;
    for (const address of group.rows.keys()) this.#emit({ kind: "inUse", address, mac: undefined });
  }

  /** Starts again with the first question. */
  #begin(group: Group, since: Instant): Question {
    const { holder, retryMs = RETRY_MS.first } = this.#questions.get(group.name) ?? {};
    const question = { since, asked: 0, holder, answeredAt: -Infinity, retryMs, isRead: false };
    this.#questions.set(group.name, question);
    return question;
  }
}
