/**
 * A client that opens new connections all the time, keeps others open, sends UDP requests, and
 * counts what fails.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { eventually } from "../eventually.ts";
import type { Lab } from "../lab.ts";
import { pause } from "../poll.ts";
import { ClientProgram } from "./client-program.ts";

/** The traffic that the client sends to some IP addresses. `DEFAULTS` has the defaults. */
export interface Load {
  readonly addresses: readonly string[];
  /** The TCP port of all connections. */
  readonly port?: number;
  /** New connections per second, to each address. */
  readonly perSecond?: number;
  /** HTTP requests on each new connection. With 0, a busy server doesn't look like an outage. */
  readonly requests?: number;
  /** The timeout for the handshake of a new connection, and for each of its requests. */
  readonly timeoutMs?: number;
  /** How many connections stay open, spread over all addresses. A broken one reconnects. */
  readonly openConnections?: number;
  /** An open connection that gets no answer for this time counts as cut, which means broken. */
  readonly silenceMs?: number;
  /** Time between two requests on one connection. */
  readonly pauseMs?: number;
  /** Empties the neighbor cache before new connections, as if each came from another host. */
  readonly forgetsNeighbors?: boolean;
  /** The client counts as served after this time without a failure of a new connection. */
  readonly quietMs?: number;
  /** UDP requests per second, to each address. One without an answer for 5 s is lost. */
  readonly udpPerSecond?: number;
  readonly udpPort?: number;
  /** How many sockets send UDP requests. A router can choose another next hop for each. */
  readonly udpSockets?: number;
}

const DEFAULTS = {
  port: 80,
  perSecond: 0,
  requests: 1,
  timeoutMs: 1_000,
  openConnections: 0,
  silenceMs: 10_000,
  pauseMs: 500,
  forgetsNeighbors: false,
  quietMs: 2_000,
  udpPerSecond: 0,
  udpPort: 81,
  udpSockets: 1,
};

/**
 * A load that finds short outages: a TCP handshake every 20 ms, and a UDP request every 10 ms. A
 * handshake times out before the kernel repeats its SYN, so one lost packet is a failure.
 */
export const FREQUENT_PROBES = {
  perSecond: 50,
  requests: 0,
  timeoutMs: 900,
  quietMs: 1_000,
  udpPerSecond: 100,
} as const;

/** How long Herald gets to restore a Service after a fault. Pass it to `untilServed`. */
export const RECOVERY_MS = 60_000;

/** The result of one new connection, one request on an open connection, or one UDP request. */
export interface Attempt {
  readonly address: string;
  /** The number of the open connection, from 0. Absent for a new one. */
  readonly slot?: number;
  readonly isUdp?: boolean;
  /** When the attempt began (Unix ms). New connections to all addresses begin at the same time. */
  readonly sentAt: number;
  /** When it succeeded or failed (Unix ms). */
  readonly endedAt: number;
  readonly error?: string | undefined;
  /** Whether an open connection broke, which had worked before this error. */
  readonly isCut?: boolean;
}

/** The default timeout for waits, which is long enough for a busy machine. */
const LONG_TIMEOUT_MS = 180_000;
/**
 * The share of `udpPerSecond` that must get answers for the client to count as served. It's low,
 * because on a busy machine, the client sends fewer requests.
 */
const MIN_UDP_SHARE = 0.2;

/** A running client that sends a `Load`, and records the result of each attempt. */
export class Traffic {
  readonly #program: ClientProgram<Attempt>;
  readonly #load: Required<Load>;
  #startedAt = 0;

  private constructor(program: ClientProgram<Attempt>, load: Required<Load>) {
    this.#program = program;
    this.#load = load;
  }

  /**
   * Starts the traffic in this network namespace, by default the client's. It doesn't wait until
   * the addresses answer.
   */
  static async start(lab: Lab, load: Load, namespace?: string): Promise<Traffic> {
    const file = join(import.meta.dirname, "traffic-program.ts");
    const full = { ...DEFAULTS, ...load };
    const args = [JSON.stringify(full)];
    return new Traffic(await ClientProgram.start(lab, file, args, namespace), full);
  }

  /** Starts the traffic, and returns when all connections work. Earlier attempts don't count. */
  static async served(lab: Lab, load: Load, namespace?: string): Promise<Traffic> {
    const traffic = await Traffic.start(lab, load, namespace);
    try {
      await Promise.all([traffic.untilServed(), traffic.untilOpen()]);
    } catch (error) {
      await traffic.stop();
      throw error;
    }
    traffic.#startedAt = Date.now();
    return traffic;
  }

  /**
   * Waits until the new connections of `quietMs` have all worked, and UDP requests of that time
   * have answers. Only the attempts after this call count.
   *
   * @throws Error after the timeout
   */
  async untilServed(timeoutMs = LONG_TIMEOUT_MS): Promise<void> {
    const { addresses, perSecond, udpPerSecond, quietMs } = this.#load;
    const count = Math.ceil((quietMs / 1000) * perSecond) * addresses.length;
    const minUdpAnswers = MIN_UDP_SHARE * (quietMs / 1000) * udpPerSecond * addresses.length;
    const since = Date.now();
    await this.#program.until(() => this.results(since).opened.length >= count, LONG_TIMEOUT_MS);
    await eventually(
      () => {
        const failed = this.results(since).opened.slice(-count).filter(hasFailed);
        assert.ok(failed.length === 0, `no connection to ${addressesOf(failed)}`);
        const { udpRequests, udpLost } = this.results(Math.max(since, Date.now() - quietMs));
        assert.ok(udpRequests.length - udpLost.length >= minUdpAnswers, "too few UDP answers");
      },
      { timeoutMs, intervalMs: 100, what: "the client to be served" },
    );
  }

  /**
   * Waits until each open connection, or its replacement, has the answer to a new request.
   *
   * @throws Error after three minutes
   */
  async untilOpen(): Promise<void> {
    const since = Date.now();
    await this.#program.until((lines) => {
      const recent = lines.filter(({ slot, sentAt }) => slot !== undefined && sentAt >= since);
      const slots = new Set(recent.filter((each) => !hasFailed(each)).map(({ slot }) => slot));
      return slots.size === this.#load.openConnections;
    }, LONG_TIMEOUT_MS);
  }

  /** Lets the open connections send nothing for this time, and returns when they have stopped. */
  async idleFor(ms: number): Promise<void> {
    const { pauseMs } = this.#load;
    this.#program.tell(Date.now() + 2 * pauseMs + ms);
    await pause(2 * pauseMs);
  }

  /** Asserts that the open connections still work, and that none of them has ever broken. */
  async expectNoCut(): Promise<void> {
    await this.untilOpen();
    assert.deepEqual(this.results().cuts, []);
  }

  /** The results so far, of the attempts that began at this time (Unix ms) or later. */
  results(since = this.#startedAt): TrafficResults {
    return new TrafficResults(this.#program.lines.filter(({ sentAt }) => sentAt >= since));
  }

  /**
   * Stops the traffic, and returns the results. Each open connection sends one more request first,
   * so that every broken one is counted.
   */
  async stop(): Promise<TrafficResults> {
    await this.#program.stop();
    return this.results();
  }
}

/** The attempts of a client, sorted by kind and result, and the outages that follow from them. */
export class TrafficResults {
  /** The new connections, in the order in which they ended. */
  readonly opened: readonly Attempt[];
  /** The new connections that failed. */
  readonly failed: readonly Attempt[];
  /**
   * Each time that an open connection broke. The client reconnects, so there can be more cuts than
   * open connections.
   */
  readonly cuts: readonly Attempt[];
  /** The UDP requests that were answered or lost. Before `stop`, others can still be pending. */
  readonly udpRequests: readonly Attempt[];
  readonly udpLost: readonly Attempt[];

  constructor(attempts: readonly Attempt[]) {
    this.opened = attempts.filter(({ slot, isUdp }) => slot === undefined && isUdp !== true);
    this.failed = this.opened.filter(hasFailed);
    this.cuts = attempts.filter(({ isCut }) => isCut === true);
    this.udpRequests = attempts.filter(({ isUdp }) => isUdp === true);
    this.udpLost = this.udpRequests.filter(hasFailed);
  }

  /** When the last new connection that failed began (Unix ms). -Infinity if none failed. */
  get lastFailureAt(): number {
    return Math.max(...this.failed.map(({ sentAt }) => sentAt));
  }

  /** The time in which new connections to at least one address failed. */
  get outageMs(): number {
    const bad = new Set(this.failed.map(({ sentAt }) => sentAt));
    const times = [...new Set(this.opened.map(({ sentAt }) => sentAt))].toSorted((a, b) => a - b);
    return times.reduce((sum, at, i) => (bad.has(at) ? sum + (times[i + 1] ?? at) - at : sum), 0);
  }

  /** For the worst address, the longest time in which every new connection failed. */
  get longestGapMs(): number {
    const failingSince = new Map<string, number>();
    let longest = 0;
    for (const attempt of this.opened.toSorted((a, b) => a.sentAt - b.sentAt)) {
      const since = failingSince.get(attempt.address);
      if (since !== undefined) longest = Math.max(longest, attempt.sentAt - since);
      if (hasFailed(attempt)) failingSince.set(attempt.address, since ?? attempt.sentAt);
      else failingSince.delete(attempt.address);
    }
    return longest;
  }

  toString(): string {
    const errors = new Set([...this.failed, ...this.cuts].map(({ error }) => error));
    const udp = `; ${this.udpLost.length} of ${this.udpRequests.length} UDP requests were lost`;
    return (
      `${this.failed.length} of ${this.opened.length} new connections failed, ` +
      `all of them for ${this.longestGapMs} ms; ${this.cuts.length} open connections were cut` +
      (errors.size === 0 ? "" : ` (${[...errors].join(", ")})`) +
      (this.udpRequests.length === 0 ? "" : udp)
    );
  }
}

/** The addresses of these attempts, each once, for a message. */
export function addressesOf(attempts: readonly Attempt[]): string {
  return [...new Set(attempts.map(({ address }) => address))].join(", ");
}

function hasFailed({ error }: Attempt): boolean {
  return error !== undefined;
}
