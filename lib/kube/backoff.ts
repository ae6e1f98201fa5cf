/**
 * The backoff of everything that Herald repeats while a fault lasts: requests that fail, and
 * *corrections*, which rewrite an object that another program has changed. A pause depends on how
 * long the fault has lasted. So Herald recovers quickly from a short fault, and one that never ends
 * costs about 300 attempts on the first day, and 100 on each later one.
 */
import { dropOldest } from "../drop-oldest.ts";
import type { Clock } from "../runtime/clock.ts";
import { isUnanswered, KubeError } from "./client.ts";

/**
 * The backoff in the first 45 minutes of a fault: a pause is a quarter of the fault's duration, and
 * at most 45 s. Somebody may be working on the fault, and Herald notices the fix within a minute.
 */
const EARLY = { share: 1 / 4, longestMs: 45_000 } as const;
/**
 * The backoff of an older fault, which nobody seems to fix: a pause is a minute for each hour that
 * the fault has lasted, and at most 15 minutes.
 */
const LATE = { share: 1 / 60, longestMs: 900_000 } as const;
/**
 * If an object stays correct for this long, its next correction starts with the shortest pause
 * again. A program that undoes the correction less often than this causes no backoff. With a longer
 * time, a user's unrelated edits would cause one.
 */
const SETTLED_MS = 60_000;
/**
 * The maximum number of objects whose corrections are remembered. A forgotten object starts with
 * the shortest pause again, so the limit must exceed the number of objects in a write loop.
 */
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
 * Measures how long requests have been failing with the same HTTP status. Each status has its own
 * start time, so the brief 403 of a starting API server doesn't count as having lasted for the
 * whole outage before it. If two statuses alternate, neither resets the start time of the other.
 */
export class FailureDuration {
  /** When each HTTP status was first seen since the last success (monotonic milliseconds). */
  readonly #since = new Map<number | undefined, number>();

  /** Records a failure. Returns how long requests have failed with its status (milliseconds). */
  failed(error: unknown, now: number): number {
    const status = error instanceof KubeError ? error.code : undefined;
    const since = this.#since.get(status) ?? now;
    // The API server is unreachable. Forget its earlier errors, because they say nothing about the
    // one that comes back.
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

  /**
   * Records a failure, and returns the pause before the next attempt (milliseconds). The pause
   * doesn't grow while the API server is unreachable, because such attempts cost it nothing.
   */
  failed(error: unknown): number {
    const shortestMs = this.#shortestMs;
    const lastedMs = this.#duration.failed(error, this.#clock.now());
    return isUnanswered(error) ? shortestMs : backoffMs({ lastedMs, shortestMs });
  }

  succeeded(): void {
    this.#duration.succeeded();
  }
}

/** The corrections of one object, each of which was undone within `SETTLED_MS`. */
interface CorrectionSeries {
  readonly since: number;
  /** When the latest correction is due, or when it was made. */
  readonly at: number;
  readonly isMade: boolean;
}

/**
 * Delays the corrections of objects that another program keeps changing back, so that the two
 * programs don't overwrite each other at full speed. The longer that goes on, the longer the delay.
 */
export class CorrectionBackoff {
  readonly #clock: Clock;
  readonly #shortestMs: number;
  readonly #seriesByKey = new Map<string, CorrectionSeries>();

  /** Creates a backoff whose delay before an object's first correction is `shortestMs`. */
  constructor(clock: Clock, shortestMs: number) {
    this.#clock = clock;
    this.#shortestMs = shortestMs;
  }

  /**
   * Records that the object with this key is wrong, and returns how long to wait before correcting
   * it (milliseconds). Further calls don't postpone a correction that is already due.
   */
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

  /** Records that the object was written, so that the next `waitMs` plans a new correction. */
  made(key: string): void {
    const series = this.#seriesByKey.get(key);
    if (series?.isMade !== false) return;
    this.#seriesByKey.set(key, { since: series.since, at: this.#clock.now(), isMade: true });
  }
}
