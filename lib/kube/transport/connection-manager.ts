/**
 * Keeps one working connection to the API server.
 *
 * While responses are pending, pings show that the connection is alive. When a ping is late, the
 * manager dials a second connection, and keeps whichever answers first. A slow server answers the
 * ping before it completes a handshake, so its watches stay open. If the server is dead, the dial
 * can reach another API server behind the same address. The manager also leaves a server that
 * answers, but isn't ready: see `readiness-check.ts`.
 */
import type { Timer } from "../../runtime/clock.ts";
import { stallTolerantTimer } from "../../runtime/stall-tolerant-timer.ts";
import { RELIST_AFTER_MS } from "../client.ts";
import type { Connection } from "./connection.ts";
import type { DialOptions } from "./dial.ts";
import { ReadinessCheck, type ReadinessCheckOptions } from "./readiness-check.ts";

/**
 * A ping is late after this time, and a second connection is dialed (milliseconds). With less time,
 * a busy server gets needless TLS handshakes. With more, a dead one is replaced later.
 */
const LATE_MS = 500;
/**
 * Replaces `LATE_MS` in `checkNow`, when the server's node may have died (milliseconds). It's
 * short, because a failover may be waiting for the connection, and a false alarm costs only a dial.
 */
const URGENT_LATE_MS = 50;
/**
 * If the last ping was slow, the next one is late only after twice that time, up to this limit
 * (milliseconds). Without the limit, a server that dies after a slow answer would be replaced much
 * later.
 */
const MAX_LATE_MS = 1_500;
/**
 * Times until the next dial, while earlier ones get no TCP connection (milliseconds). The last one
 * repeats. Behind a cluster IP, each dial can lead to a dead API server, and the kernel's
 * retransmissions would all go to the same one.
 */
const REDIAL_MS = [150, 150, 150, 250, 250, 500] as const;
/**
 * Time until the next dial after an earlier one has completed its TCP handshake (milliseconds). The
 * server is probably busy, and each dial costs it a TLS handshake. But a proxy may also have
 * accepted the connection for a dead server.
 */
const BUSY_REDIAL_MS = 5_000;
/**
 * The backoff after a failed dial: the next one waits for `share` of the time for which dials have
 * failed in that way, and at most for `longestMs`.
 *
 * - A failed TLS handshake, as with an expired certificate, is expensive for the server, and isn't
 *   fixed soon. Without a backoff, it caused 20 handshakes a second. The pause reaches 15 s after a
 *   minute.
 * - Any other failure, such as a refusal, costs the server next to nothing, and its return must be
 *   noticed at once. The pause reaches 0.5 s only after two minutes.
 */
const AFTER_FAILURE = {
  handshake: { share: 1 / 4, longestMs: 15_000 },
  connection: { share: 1 / 240, longestMs: 500 },
} as const;
/** Longest time for one dial, as client-go's for the TLS handshake (milliseconds). */
const DIAL_TIMEOUT_MS = 10_000;

/** How a `ConnectionManager` dials, and how often it pings. */
export interface ConnectionManagerOptions extends ReadinessCheckOptions {
  /** Time from one answer to the next ping (milliseconds). */
  readonly pingIntervalMs: number;
}

/** A connection, and what the manager knows about it. */
export interface MonitoredConnection {
  readonly connection: Connection;
  readonly readiness: ReadinessCheck;
  /**
   * The ping that awaits its answer. `received` is the connection's counter when the ping was
   * sent.
   */
  ping?: { readonly sentAt: number; readonly received: number; isLate: boolean } | undefined;
  /**
   * Why the manager has given the connection up, as the `reason` of the KubeError that its watches
   * get.
   */
  end?: "Replaced" | "Silent" | undefined;
}

/** Dials that have failed in a row, and in the same way. */
interface DialFailure {
  readonly kind: keyof typeof AFTER_FAILURE;
  readonly error: unknown;
  readonly since: number;
  readonly nextDialAt: number;
}

/**
 * Keeps one connection to the API server, and replaces it when it ends, stops answering pings, or
 * leads to a server that isn't ready.
 */
export class ConnectionManager {
  readonly #options: ConnectionManagerOptions;
  #current: MonitoredConnection | undefined;
  /** Connections that finish their requests after GOAWAY. */
  #draining: Connection[] = [];
  /** Ends the dials in progress. Undefined if there are none. */
  #dials: AbortController | undefined;
  /** The only timer. It runs until the next ping, until a ping is late, or until the next dial. */
  #timer: Timer | undefined;
  /** The callers of `untilAlive`, which wait for the server's next answer. */
  readonly #waiters = new Set<PromiseWithResolvers<void>>();
  #failure: DialFailure | undefined;
  #answeredAt = 0;
  #roundTripMs = 0;

  constructor(options: ConnectionManagerOptions) {
    this.#options = options;
  }

  /** The connection for new requests. Undefined if there is none, or if its ping is late. */
  get usable(): MonitoredConnection | undefined {
    return this.#current?.ping?.isLate === true ? undefined : this.#current;
  }

  /**
   * Pings the server, or dials if there is no usable connection. Resolves when the server answers
   * either.
   *
   * @throws Error when there is no connection and a dial fails, or when `signal` is aborted
   */
  async untilAlive(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const failure = this.#failure;
    if (failure !== undefined && this.#options.clock.now() < failure.nextDialAt) {
      throw failure.error;
    }
    const waiter = Promise.withResolvers<void>();
    const onAbort = (): void => waiter.reject(signal.reason);
    signal.addEventListener("abort", onAbort);
    this.#waiters.add(waiter);
    if (this.usable === undefined) this.#startDials();
    else if (this.usable.ping === undefined) this.#ping(this.usable, LATE_MS);
    try {
      await waiter.promise;
    } finally {
      this.#waiters.delete(waiter);
      signal.removeEventListener("abort", onAbort);
    }
  }

  /** Pings now, and dials another connection unless the answer comes almost at once. */
  checkNow(): void {
    if (this.usable !== undefined) this.#ping(this.usable, URGENT_LATE_MS);
  }

  /** Ends all requests. Pending calls of `untilAlive` reject with `error`. */
  close(error: Error): void {
    this.#stop();
    this.#giveUp("Replaced")?.close();
    for (const connection of this.#draining.splice(0)) connection.close();
    this.#reject(error);
  }

  #ping(monitored: MonitoredConnection, shortestLateMs: number): void {
    const { clock } = this.#options;
    const { connection } = monitored;
    const isNew = monitored.ping === undefined;
    const ping = monitored.ping ?? {
      sentAt: clock.now(),
      received: connection.received,
      isLate: false,
    };
    monitored.ping = ping;
    const lateMs = Math.max(shortestLateMs, Math.min(2 * this.#roundTripMs, MAX_LATE_MS));
    this.#wait(lateMs, () => {
      ping.isLate = true;
      this.#startDials();
    });
    if (!isNew) return;
    const isAwaited = (): boolean => this.#current?.ping === ping;
    connection.ping().then(
      () => isAwaited() && this.#onAlive(),
      (error: unknown) => isAwaited() && this.#onEnd(monitored, false, error),
    );
  }

  /**
   * Whether any data has arrived since the pending ping was sent. That counts as an answer, because
   * the ping's own answer may be queued behind a large response.
   */
  get #hasAnswered(): boolean {
    const ping = this.#current?.ping;
    return ping !== undefined && this.#current?.connection.received !== ping.received;
  }

  #onAlive(): void {
    this.#stop();
    this.#failure = undefined;
    this.#answeredAt = this.#options.clock.now();
    const monitored = this.#current;
    this.#roundTripMs = this.#answeredAt - (monitored?.ping?.sentAt ?? this.#answeredAt);
    if (monitored !== undefined) monitored.ping = undefined;
    this.#schedulePing();
    for (const waiter of this.#waiters) waiter.resolve();
    this.#waiters.clear();
    monitored?.readiness.runIfDue((connection) => {
      this.#use(connection);
      this.#onAlive();
    });
  }

  #schedulePing(): void {
    const monitored = this.#current;
    if (monitored === undefined || monitored.ping !== undefined) return;
    this.#timer?.cancel();
    if (!monitored.connection.needsPings) return;
    const { clock, pingIntervalMs } = this.#options;
    const waitMs = this.#answeredAt + pingIntervalMs - clock.now();
    this.#timer = clock.after(waitMs, () => this.#ping(monitored, LATE_MS));
  }

  /**
   * Replaces a connection that has ended. If a ping has failed with `error`, pending calls of
   * `untilAlive` reject with it. Otherwise, they wait for the new connection.
   */
  #onEnd(monitored: MonitoredConnection, isOrderly: boolean, error?: unknown): void {
    if (monitored !== this.#current) return;
    this.#giveUp(isOrderly ? "Replaced" : undefined);
    this.#draining = this.#draining.filter(({ isClosed }) => !isClosed);
    if (isOrderly) this.#draining.push(monitored.connection);
    else monitored.connection.close();
    if (error !== undefined) this.#reject(error);
    this.#startDials();
  }

  /** Stops using the current connection, and returns it without closing it. */
  #giveUp(reason: "Replaced" | undefined): Connection | undefined {
    const monitored = this.#current;
    if (monitored === undefined) return undefined;
    this.#current = undefined;
    monitored.readiness.stop();
    const now = this.#options.clock.now();
    const isLongOutage = now - (monitored.ping?.sentAt ?? now) > RELIST_AFTER_MS;
    monitored.end = isLongOutage ? "Silent" : reason;
    return monitored.connection;
  }

  #startDials(): void {
    if (this.#dials !== undefined) return;
    this.#dials = new AbortController();
    this.#dialNext(this.#dials.signal, 0);
  }

  /**
   * Starts a dial, and plans the next one. Earlier dials continue, so that a slow path gets all the
   * time that it needs.
   */
  #dialNext(signal: AbortSignal, count: number): void {
    if (this.#hasAnswered) return this.#onAlive();
    const isWanted = this.#waiters.size > 0 || this.#current?.connection.needsPings === true;
    if (!isWanted) return this.#stop();
    const next = (): void => this.#dialNext(signal, count + 1);
    this.#wait(REDIAL_MS[Math.min(count, REDIAL_MS.length - 1)] ?? 0, next);
    const onConnected = (): void => {
      if (!signal.aborted) this.#wait(BUSY_REDIAL_MS, next);
    };
    this.#dial({ signal, onConnected }).then(
      (connection) => this.#onDialed(connection, signal),
      (error: unknown) => this.#onDialFailed(error, signal),
    );
  }

  async #dial({ signal: ended, onConnected }: DialOptions): Promise<Connection> {
    const attempt = new AbortController();
    const { signal } = attempt;
    const abort = (): void => attempt.abort();
    const timer = stallTolerantTimer(this.#options.clock, DIAL_TIMEOUT_MS, abort);
    ended.addEventListener("abort", abort);
    try {
      const connection = await this.#options.dial({ signal, onConnected });
      // A proxy completes handshakes even if its server is dead. So a new connection must answer a
      // ping before it replaces the current one.
      if (this.#current !== undefined) await pingOrClose(connection, signal);
      return connection;
    } catch (error) {
      throw signal.aborted ? new DialTimeout("the dial was aborted", { cause: error }) : error;
    } finally {
      timer.cancel();
      ended.removeEventListener("abort", abort);
    }
  }

  #onDialed(connection: Connection, signal: AbortSignal): void {
    if (signal.aborted) return connection.close();
    if (this.#hasAnswered) connection.close();
    else this.#use(connection);
    this.#onAlive();
  }

  #use(connection: Connection): void {
    this.#giveUp("Replaced")?.close();
    const monitored = { connection, readiness: new ReadinessCheck(connection, this.#options) };
    connection.listener = {
      onEnd: (isOrderly) => this.#onEnd(monitored, isOrderly),
      onActivity: () => this.#schedulePing(),
    };
    this.#current = monitored;
  }

  #onDialFailed(error: unknown, signal: AbortSignal): void {
    // The old connection or a later dial can still answer.
    if (signal.aborted || error instanceof DialTimeout || this.#current !== undefined) return;
    this.#stop();
    const now = this.#options.clock.now();
    const kind = isTlsError(error) ? "handshake" : "connection";
    const since = this.#failure?.kind === kind ? this.#failure.since : now;
    const { share, longestMs } = AFTER_FAILURE[kind];
    const nextDialAt = now + Math.min(share * (now - since), longestMs);
    this.#failure = { kind, error, since, nextDialAt };
    this.#reject(error);
  }

  #wait(ms: number, callback: () => void): void {
    this.#timer?.cancel();
    this.#timer = stallTolerantTimer(this.#options.clock, ms, callback);
  }

  /** Ends the timer and all dials. */
  #stop(): void {
    this.#timer?.cancel();
    this.#dials?.abort();
    this.#dials = undefined;
  }

  #reject(error: unknown): void {
    for (const waiter of this.#waiters) waiter.reject(error);
    this.#waiters.clear();
  }
}

class DialTimeout extends Error {}

/**
 * Whether the error has a code of OpenSSL or Node.js, such as CERT_HAS_EXPIRED, and not one of the
 * system. A proxy without a server closes the connection, which gives ECONNRESET.
 */
function isTlsError(error: unknown): boolean {
  const code: unknown = error instanceof Error ? Reflect.get(error, "code") : undefined;
  return typeof code === "string" && /CERT|SIGNATURE|SSL|TLS|INVALID_(CA|PURPOSE)/.test(code);
}

async function pingOrClose(connection: Connection, signal: AbortSignal): Promise<void> {
  signal.addEventListener("abort", () => connection.close());
  try {
    signal.throwIfAborted();
    await connection.ping();
  } catch (error) {
    connection.close();
    throw error;
  }
}
