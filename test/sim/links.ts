/** The paths between the hosts of the simulated network, and their quality. */

import type { Random } from "../../speaker/state-machine/machine.ts";

/** Number of a host in the network. */
export type HostId = number;

/** What the network does to a packet. Probabilities are in [0, 1], and times in milliseconds. */
export interface LinkQuality {
  readonly latencyMs: number;
  /** Each packet is delayed by up to this time, so packets can overtake each other. */
  readonly jitterMs: number;
  readonly loss: number;
  readonly duplication: number;
  /** Share of packets that are delayed by `lateMs`. */
  readonly late: number;
  readonly lateMs: number;
}

/** The quality of a healthy LAN: 0.1 to 0.3 ms of latency, and no loss. */
export const GOOD_LINKS: LinkQuality = {
  latencyMs: 0.1,
  jitterMs: 0.2,
  loss: 0,
  duplication: 0,
  late: 0,
  lateMs: 0,
};

/** How many packets were sent in a run, and what happened to them. */
export interface LinkCounters {
  sent: number;
  /** Number of packets that were lost at random. */
  lost: number;
  /** Number of packets that were lost because their direction was blocked. */
  blocked: number;
  duplicated: number;
  late: number;
}

/**
 * Decides whether a packet between two hosts arrives, and when. Several faults can block the same
 * direction at once, and it works again when all of them have unblocked it.
 */
export class Links {
  readonly counters: LinkCounters = { sent: 0, lost: 0, blocked: 0, duplicated: 0, late: 0 };
  quality: LinkQuality = GOOD_LINKS;
  readonly #hosts: number;
  #blocks: Uint8Array;
  /** The result of `snapshot`, until a block changes. */
  #snapshot: Links | undefined;
  readonly #random: Random;

  constructor(hosts: number, random: Random) {
    this.#hosts = hosts;
    this.#blocks = new Uint8Array(hosts * hosts);
    this.#random = random;
  }

  block(from: HostId, to: HostId): void {
    const index = from * this.#hosts + to;
    this.#blocks[index] = (this.#blocks[index] ?? 0) + 1;
    this.#snapshot = undefined;
  }

  unblock(from: HostId, to: HostId): void {
    const index = from * this.#hosts + to;
    const blocks = this.#blocks[index] ?? 0;
    if (blocks === 0) throw new Error(`the link from ${from} to ${to} is not blocked`);
    this.#blocks[index] = blocks - 1;
    this.#snapshot = undefined;
  }

  /** A copy of the present blocks. It's the same object until one of them changes. */
  snapshot(): Pick<Links, "isBlocked"> {
    if (this.#snapshot === undefined) {
      this.#snapshot = new Links(this.#hosts, this.#random);
      this.#snapshot.#blocks = this.#blocks.slice();
    }
    return this.#snapshot;
  }

  isBlocked(from: HostId, to: HostId): boolean {
    return this.#blocks[from * this.#hosts + to] !== 0;
  }

  /** Counts a packet, and returns its random delay in milliseconds. Undefined if it's lost. */
  transit(from: HostId, to: HostId): number | undefined {
    const { quality, counters } = this;
    counters.sent += 1;
    if (this.isBlocked(from, to)) {
      counters.blocked += 1;
      return undefined;
    }
    if (quality.loss > 0 && this.#random.next() < quality.loss) {
      counters.lost += 1;
      return undefined;
    }
    return this.#time();
  }

  /** Decides whether a packet arrives twice. Returns the delay of the copy, or undefined. */
  duplicate(): number | undefined {
    const { duplication } = this.quality;
    if (duplication === 0 || this.#random.next() >= duplication) return undefined;
    this.counters.duplicated += 1;
    return this.#time();
  }

  #time(): number {
    const { latencyMs, jitterMs, late, lateMs } = this.quality;
    const time = latencyMs + jitterMs * this.#random.next();
    if (late === 0 || this.#random.next() >= late) return time;
    this.counters.late += 1;
    return time + lateMs;
  }
}
