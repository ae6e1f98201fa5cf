/**
 * Keeps one working channel to the API server.
 *
 * While responses are pending, pings show that the channel is alive. When a ping is late, the link
 * dials a second channel, and keeps whichever answers first. A slow server answers the ping before
 * it completes a handshake, so its watches stay open. If the server is dead, the dial can reach
 * another API server behind the same address. The link also leaves a server that answers, but
 * isn't ready: see `readiness-check.ts`.
 */
import type { Timer } from "../../runtime/clock.ts";
import { RELIST_AFTER_MS } from "../client.ts";
import type { Channel } from "./channel.ts";
import type { DialOptions } from "./dial.ts";
import { patientTimer } from "./patient-timer.ts";
import { ReadinessCheck, type ReadinessCheckOptions } from "./readiness-check.ts";

/** A ping is late after this time (milliseconds). */
const LATE_MS = 500;
/** Replaces LATE_MS when there is a reason to suspect that the server has died (milliseconds). */
const SUSPECT_LATE_MS = 50;
/** A slow server gets twice the time of its last answer, up to this limit (milliseconds). */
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
 * After a dial has failed, the next one waits for a share of the time for which dials have failed
 * in that way, up to a limit (milliseconds). A failed TLS handshake, as with an expired
 * certificate, costs the server much, and doesn't end soon. Any other failure costs it next to
 * nothing, and ends when it's back.
 */
const AFTER_FAILURE = {
  handshake: { share: 1 / 4, longestMs: 15_000 },
  connection: { share: 1 / 240, longestMs: 500 },
} as const;
/** Longest time for one dial, as client-go's for the TLS handshake (milliseconds). */
const DIAL_TIMEOUT_MS = 10_000;

export interface LinkOptions extends ReadinessCheckOptions {
  /** Time from one answer to the next ping (milliseconds). */
  readonly pingIntervalMs: number;
}

/** A channel, and what the link knows about it. */
export interface Connection {
  readonly channel: Channel;
  readonly readiness: ReadinessCheck;
  /**
   * The ping that awaits its answer. `received` is the channel's counter when the ping was
   * sent.
   */
  ping?: { readonly sentAt: number; readonly received: number; isLate: boolean } | undefined;
  /**
   * Why the link has given the channel up, as the `reason` of the KubeError that its watches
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

export class Link {
  readonly #options: LinkOptions;
  #current: Connection | undefined;
  /** Channels that finish their requests after GOAWAY. */
  #draining: Channel[] = [];
  /** Ends the dials in progress. Undefined if there are none. */
  #dials: AbortController | undefined;
  /** Waits for the next ping, for its answer, or for the next dial. */
  #timer: Timer | undefined;
  /** The callers of `untilAlive`, which wait for the server's next sign of life. */
  readonly #waiters = new Set<PromiseWithResolvers<void>>();
  #failure: DialFailure | undefined;
  #answeredAt = 0;
  #roundTripMs = 0;

  constructor(options: LinkOptions) {
    this.#options = options;
  }

  /** The connection for new requests. Undefined if there is none, or if its ping is late. */
  get usable(): Connection | undefined {
    return this.#current?.ping?.isLate === true ? undefined : this.#current;
  }

  /**
   * Pings or dials, and resolves at the next sign of life.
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

  /** Pings now, and dials another channel unless the answer comes almost at once. */
  suspect(): void {
    if (this.usable !== undefined) this.#ping(this.usable, SUSPECT_LATE_MS);
  }

  /** Ends all requests. Pending calls of `untilAlive` reject with `error`. */
  close(error: Error): void {
    this.#stop();
    this.#giveUp("Replaced")?.close();
    for (const channel of this.#draining.splice(0)) channel.close();
    this.#reject(error);
  }

  #ping(connection: Connection, patienceMs: number): void {
    const { clock } = this.#options;
    const { channel } = connection;
    const isNew = connection.ping === undefined;
    const ping = connection.ping ?? {
      sentAt: clock.now(),
      received: channel.received,
      isLate: false,
    };
    connection.ping = ping;
    const lateMs = Math.max(patienceMs, Math.min(2 * this.#roundTripMs, MAX_LATE_MS));
    this.#wait(lateMs, () => {
      ping.isLate = true;
      this.#startDials();
    });
    if (!isNew) return;
    const isAwaited = (): boolean => this.#current?.ping === ping;
    channel.ping().then(
      () => isAwaited() && this.#onAlive(),
      (error: unknown) => isAwaited() && this.#onEnd(connection, false, error),
    );
  }

  /**
   * Any frame counts as an answer, because the ping's own answer may be queued behind a large
   * response.
   */
  get #hasAnswered(): boolean {
    const ping = this.#current?.ping;
    return ping !== undefined && this.#current?.channel.received !== ping.received;
  }

  #onAlive(): void {
    this.#stop();
    this.#failure = undefined;
    this.#answeredAt = this.#options.clock.now();
    const connection = this.#current;
    this.#roundTripMs = this.#answeredAt - (connection?.ping?.sentAt ?? this.#answeredAt);
    if (connection !== undefined) connection.ping = undefined;
    this.#schedulePing();
    for (const waiter of this.#waiters) waiter.resolve();
    this.#waiters.clear();
    connection?.readiness.runIfDue((channel) => {
      this.#use(channel);
      this.#onAlive();
    });
  }

  #schedulePing(): void {
    const connection = this.#current;
    if (connection === undefined || connection.ping !== undefined) return;
    this.#timer?.cancel();
    if (!connection.channel.needsPings) return;
    const { clock, pingIntervalMs } = this.#options;
    const waitMs = this.#answeredAt + pingIntervalMs - clock.now();
    this.#timer = clock.after(waitMs, () => this.#ping(connection, LATE_MS));
  }

  /**
   * Replaces a connection that has ended. If a ping has failed with `error`, pending calls of
   * `untilAlive` reject with it. Otherwise, they wait for the new connection.
   */
  #onEnd(connection: Connection, isOrderly: boolean, error?: unknown): void {
    if (connection !== this.#current) return;
    this.#giveUp(isOrderly ? "Replaced" : undefined);
    this.#draining = this.#draining.filter(({ isClosed }) => !isClosed);
    if (isOrderly) this.#draining.push(connection.channel);
    else connection.channel.close();
    if (error !== undefined) this.#reject(error);
    this.#startDials();
  }

  /** Returns the channel that was in use. */
  #giveUp(reason: "Replaced" | undefined): Channel | undefined {
    const connection = this.#current;
    if (connection === undefined) return undefined;
    this.#current = undefined;
    connection.readiness.stop();
    const now = this.#options.clock.now();
    const isLongOutage = now - (connection.ping?.sentAt ?? now) > RELIST_AFTER_MS;
    connection.end = isLongOutage ? "Silent" : reason;
    return connection.channel;
  }

  #startDials(): void {
    if (this.#dials !== undefined) return;
    this.#dials = new AbortController();
    this.#dialNext(this.#dials.signal, 0);
  }

  /** Earlier dials continue, so that a slow path gets all the time that it needs. */
  #dialNext(signal: AbortSignal, count: number): void {
    if (this.#hasAnswered) return this.#onAlive();
    const isWanted = this.#waiters.size > 0 || this.#current?.channel.needsPings === true;
    if (!isWanted) return this.#stop();
    const next = (): void => this.#dialNext(signal, count + 1);
    this.#wait(REDIAL_MS[Math.min(count, REDIAL_MS.length - 1)] ?? 0, next);
    const onConnected = (): void => {
      if (!signal.aborted) this.#wait(BUSY_REDIAL_MS, next);
    };
    this.#dial({ signal, onConnected }).then(
      (channel) => this.#onDialed(channel, signal),
      (error: unknown) => this.#onDialFailed(error, signal),
    );
  }

  async #dial({ signal: ended, onConnected }: DialOptions): Promise<Channel> {
    const attempt = new AbortController();
    const { signal } = attempt;
    const abort = (): void => attempt.abort();
    const timer = patientTimer(this.#options.clock, DIAL_TIMEOUT_MS, abort);
    ended.addEventListener("abort", abort);
    try {
      const channel = await this.#options.dial({ signal, onConnected });
      // A proxy completes handshakes even if its server is dead. So a new channel must answer a
      // ping before it replaces the current one.
      if (this.#current !== undefined) await pingOrClose(channel, signal);
      return channel;
    } catch (error) {
      throw signal.aborted ? new DialTimeout("the dial was aborted", { cause: error }) : error;
    } finally {
      timer.cancel();
      ended.removeEventListener("abort", abort);
    }
  }

  #onDialed(channel: Channel, signal: AbortSignal): void {
    if (signal.aborted) return channel.close();
    if (this.#hasAnswered) channel.close();
    else this.#use(channel);
    this.#onAlive();
  }

  #use(channel: Channel): void {
    this.#giveUp("Replaced")?.close();
    const connection = { channel, readiness: new ReadinessCheck(channel, this.#options) };
    channel.listener = {
      onEnd: (isOrderly) => this.#onEnd(connection, isOrderly),
      onActivity: () => this.#schedulePing(),
    };
    this.#current = connection;
  }

  #onDialFailed(error: unknown, signal: AbortSignal): void {
    // The old channel or a later dial can still answer.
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
    this.#timer = patientTimer(this.#options.clock, ms, callback);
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

async function pingOrClose(channel: Channel, signal: AbortSignal): Promise<void> {
  signal.addEventListener("abort", () => channel.close());
  try {
    signal.throwIfAborted();
    await channel.ping();
  } catch (error) {
    channel.close();
    throw error;
  }
}
