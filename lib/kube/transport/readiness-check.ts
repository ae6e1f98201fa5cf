/**
 * An API server that has lost etcd still answers pings, and its watches stay open and silent. Only
 * `/readyz` tells it from an idle one. The Service `kubernetes` drops such a server, so a new
 * connection reaches another one, if there is one.
 */
import type { Clock } from "../../runtime/clock.ts";
import type { Logger } from "../../runtime/log.ts";
import { stallTolerantTimer } from "../../runtime/stall-tolerant-timer.ts";
import type { Connection } from "./connection.ts";
import type { DialOptions } from "./dial.ts";

/**
 * Longest time between two checks (milliseconds). That's 1,920 requests a day. With a longer time,
 * a process that only watches stays for longer with an API server that isn't ready.
 */
const POLL_MS = 45_000;
/**
 * Shortest time between two checks, however many requests fail (milliseconds). Checks dial new
 * connections, so more of them would burden an API server that is already failing.
 */
const SHORTEST_MS = 3_000;
/**
 * While no server is ready, the pause between two checks is this share of the time for which that
 * has been so.
 */
const BACKOFF_SHARE = 1 / 4;
/** Time for one server to answer (milliseconds). An API server gives etcd 2 s. */
const TIMEOUT_MS = 5_000;
/**
 * The statuses of `/readyz` that say nothing about readiness, because a server or a proxy only
 * refuses the request. 401 isn't among them, because it can mean that the server has lost etcd.
 */
const INCONCLUSIVE: ReadonlySet<number | undefined> = new Set([403, 404, 429]);
const READY = 200;

/** What a `ReadinessCheck` needs to send its request, and to dial another server. */
export interface ReadinessCheckOptions {
  readonly clock: Clock;
  readonly log?: Logger | undefined;
  readonly dial: (options: DialOptions) => Promise<Connection>;
  /** The current headers of every request. */
  readonly headers: () => Readonly<Record<string, string>>;
}

/**
 * Checks `/readyz` of the API server behind one connection. It has no timer: the connection manager
 * calls `runIfDue` whenever the server has answered a ping.
 */
export class ReadinessCheck {
  readonly #options: ReadinessCheckOptions;
  readonly #connection: Connection;
  /** Ends the request or the dial in progress. */
  #attempt: AbortController | undefined;
  #state: "waiting" | "checking" | "stopped" = "waiting";
  #checkedAt: number;
  #isCheckRequested = false;
  #unreadySince: number | undefined;

  constructor(connection: Connection, options: ReadinessCheckOptions) {
    this.#options = options;
    this.#connection = connection;
    this.#checkedAt = options.clock.now();
  }

  /** Brings the next check forward. Call it after a timeout or a server error. */
  checkSoon(): void {
    this.#isCheckRequested = true;
  }

  /**
   * Starts a check if one is due. If this server isn't ready and a new connection reaches one that
   * is, `replace` is called with that connection.
   */
  runIfDue(replace: (connection: Connection) => void): void {
    const isDue = this.#options.clock.now() >= this.#checkedAt + this.#pauseMs;
    // Without room for a stream, the request would time out in the queue.
    if (!isDue || this.#state !== "waiting" || !this.#connection.hasRoom) return;
    this.#state = "checking";
    void this.#check(replace).finally(() => {
      if (this.#state === "checking") this.#state = "waiting";
    });
  }

  stop(): void {
    this.#state = "stopped";
    this.#attempt?.abort();
  }

  get #pauseMs(): number {
    if (this.#unreadySince === undefined) return this.#isCheckRequested ? SHORTEST_MS : POLL_MS;
    const lastedMs = this.#checkedAt - this.#unreadySince;
    return Math.min(Math.max(BACKOFF_SHARE * lastedMs, SHORTEST_MS), POLL_MS);
  }

  async #check(replace: (connection: Connection) => void): Promise<void> {
    const { clock, dial, log } = this.#options;
    this.#checkedAt = clock.now();
    this.#isCheckRequested = false;
    const status = await this.#ask(this.#connection);
    if (status === READY || INCONCLUSIVE.has(status)) {
      this.#unreadySince = undefined;
      return;
    }

    const other = await this.#inTime((signal) => dial({ signal, onConnected: () => {} }));
    const isOtherReady = other !== undefined && (await this.#ask(other)) === READY;
    if (this.#state === "stopped") return other?.close();
    if (isOtherReady) {
      const msg = "The API server wasn't ready, so Herald has connected to one that is";
      log?.info("apiServerReplaced", { msg, status });
      return replace(other);
    }

    other?.close();
    if (this.#unreadySince !== undefined) return;
    this.#unreadySince = this.#checkedAt;
    log?.warn("apiServerNotReady", {
      msg:
        "The API server doesn't report that it's ready, so Herald may miss changes until it " +
        "finds one that does. Check the API server and etcd",
      status,
    });
  }

  /** The HTTP status of `/readyz`, which everybody may read. Undefined if no response comes. */
  #ask(connection: Connection): Promise<number | undefined> {
    return this.#inTime(async (signal) => {
      const headers = this.#options.headers();
      const { code, body } = await connection.send({
        method: "GET",
        path: "/readyz",
        headers,
        signal,
      });
      body.resume();
      return code;
    });
  }

  /** Runs `work` with a timeout. Returns undefined if it fails or times out. */
  async #inTime<R>(work: (signal: AbortSignal) => Promise<R>): Promise<R | undefined> {
    if (this.#state === "stopped") return undefined;
    const attempt = new AbortController();
    const timer = stallTolerantTimer(this.#options.clock, TIMEOUT_MS, () => attempt.abort());
    this.#attempt = attempt;
    const result = await work(attempt.signal).catch(() => undefined);
    this.#attempt = undefined;
    timer.cancel();
    return result;
  }
}
