/**
 * The rate limit for the status writes of one Service. It prevents a write loop with another
 * program that overwrites each status that the controller writes.
 *
 * A Service gets at most MAX_WRITES writes in a period of PERIOD_MS. If a write has had to wait,
 * the next period allows only one write. The periods grow for as long as a write waits in each.
 */
import { backoffMs } from "../../lib/kube/backoff.ts";
import { MAX_REWRITE_INTERVAL_MS } from "../../lib/status/contested-services.ts";

/**
 * The maximum number of status writes of one Service in a period. With fewer, a user's quick edits
 * would have to wait. With more, a write loop would put more load on the API server.
 */
export const MAX_WRITES = 10;
/**
 * The length of a period until a write has had to wait. A Service that has used up its writes can
 * have an outdated status for this long.
 */
const PERIOD_MS = 10_000;

/**
 * The state of one Service's rate limit: how many writes count in the current period, and when that
 * period ends. Times are monotonic milliseconds.
 */
export interface WritePeriod {
  readonly count: number;
  readonly until: number;
  /** The start of the current run of periods in each of which a write has had to wait. */
  readonly contestedSince?: number | undefined;
  /** Whether the limit has delayed a write in this period. */
  readonly hasWaited?: boolean;
}

/** Counts a write at `now`, and returns the updated period, or a new one if the last has ended. */
export function afterWrite(period: WritePeriod | undefined, now: number): WritePeriod {
  if (period !== undefined && now < period.until) return { ...period, count: period.count + 1 };
  const contestedSince = period?.hasWaited === true ? period.contestedSince : undefined;
  if (contestedSince === undefined) return { count: 1, until: now + PERIOD_MS };
  const pauseMs = backoffMs({ lastedMs: now - contestedSince, shortestMs: PERIOD_MS });
  const until = now + Math.min(pauseMs, MAX_REWRITE_INTERVAL_MS);
  return { count: MAX_WRITES, until, contestedSince };
}

/** Records that the limit has delayed a write at `now`, and returns the updated period. */
export function afterWait(period: WritePeriod, now: number): WritePeriod {
  return { ...period, hasWaited: true, contestedSince: period.contestedSince ?? now };
}
