/**
 * The backoff of everything that Herald repeats while a fault lasts: requests that fail, and
 * corrections that another program undoes. A pause depends on how long the fault has lasted, so a
 * short fault ends quickly, and one that never ends costs about 300 attempts on the first day, and
 * 100 on each later one.
 */
import { dropOldest } from "../drop-oldest.ts";
import type { Clock } from "../runtime/clock.ts";
import { isUnanswered, KubeError } from "./client.ts";

/** While somebody may be working on the fault, Herald notices the fix within a minute. */
const EARLY = { share: 1 / 4, longestMs: 45_000 } as const;
const LATE = { share: 1 / 60, longestMs: 900_000 } as const;
/** A correction that stands for this long has ended the dispute (milliseconds). */
const SETTLED_MS = 60_000;
/** Most disputes that are remembered. */
const MAX_KEYS = 20_000;

/** The pause before the next attempt, after a fault has lasted for `lastedMs` (milliseconds). */
export function backoffMs(options: {
  readonly lastedMs: number;
  readonly shortestMs: number;
}): number {
  const pauses = [EARLY, LATE].map(({ share, longestMs }) =>
    Math.min(share * options.lastedMs, longestMs),
  );
  return Math.max(options.shortestMs, ...pauses);
}

/**
 * How long requests have failed in one way. Each HTTP status is a fault of its own, so the brief
 * 403 of a starting API server doesn't inherit the age of the outage before it. Faults that
 * alternate all grow old.
 */
export class FailureDuration {
  /** By HTTP status: when it first came (monotonic milliseconds). */
  readonly #since = new Map<number | undefined, number>();

  /** Call it after each failure. Returns how long this fault has lasted (milliseconds). */
  failed(error: unknown, now: number): number {
    const status = error instanceof KubeError ? error.code : undefined;
    const since = this.#since.get(status) ?? now;
    // What an API server said before it went away says nothing about the one that comes back.
    if (isUnanswered(error)) this.#since.clear();
    this.#since.set(status, since);
    return now - since;
  }

  succeeded(): void {
    this.#since.clear();
  }
}

/** The pauses of a loop that repeats a request until it succeeds. */
export class RetryBackoff {
  readonly #clock: Clock;
  readonly #shortestMs: number;
  readonly #duration = new FailureDuration();

  constructor(clock: Clock, shortestMs: number) {
    this.#clock = clock;
    this.#shortestMs = shortestMs;
  }

  /** Returns the pause after this failure (milliseconds). It's short while nobody answers. */
  failed(error: unknown): number {
    const shortestMs = this.#shortestMs;
    const lastedMs = this.#duration.failed(error, this.#clock.now());
    return isUnanswered(error) ? shortestMs : backoffMs({ lastedMs, shortestMs });
  }

  succeeded(): void {
    this.#duration.succeeded();
  }
}

interface CorrectionSeries {
  readonly since: number;
  /** When the latest correction is due, or when it was made. */
  readonly at: number;
  readonly isMade: boolean;
}

/** Spaces the corrections of objects that another program keeps changing back. */
export class CorrectionBackoff {
  readonly #clock: Clock;
  readonly #shortestMs: number;
  readonly #seriesByKey = new Map<string, CorrectionSeries>();

  /** @param shortestMs the wait before the first correction */
  constructor(clock: Clock, shortestMs: number) {
    this.#clock = clock;
    this.#shortestMs = shortestMs;
  }

  /** Call it when the object is wrong. Returns the time until its correction (milliseconds). */
  waitMs(key: string): number {
    const now = this.#clock.now();
    const last = this.#seriesByKey.get(key);
    const goesOn = last !== undefined && now < last.at + SETTLED_MS;
    if (goesOn && !last.isMade) return Math.max(0, last.at - now);
    const since = goesOn ? last.since : now;
    const waitMs = backoffMs({ lastedMs: now - since, shortestMs: this.#shortestMs });
    this.#seriesByKey.set(key, { since, at: now + waitMs, isMade: false });
    dropOldest(this.#seriesByKey, MAX_KEYS);
    return waitMs;
  }

  /** Call it when you write the object. */
  made(key: string): void {
    const series = this.#seriesByKey.get(key);
    if (series?.isMade !== false) return;
    this.#seriesByKey.set(key, { since: series.since, at: this.#clock.now(), isMade: true });
  }
}
