/**
 * Another program can overwrite each status that the controller writes. So a Service gets at most
 * MAX_WRITES writes in a period. While the other program keeps it at that limit, each further
 * period has one write, and the periods grow.
 */
import { backoffMs } from "../../lib/kube/backoff.ts";
import { MAX_REWRITE_INTERVAL_MS } from "../../lib/status/contested-services.ts";

export const MAX_WRITES = 10;
const PERIOD_MS = 10_000;

/** The writes of a Service in the current period. Times are monotonic milliseconds. */
export interface WritePeriod {
  readonly count: number;
  readonly until: number;
  /** Since when a write has had to wait in each period. */
  readonly contestedSince?: number | undefined;
  /** A write has had to wait in this period. */
  readonly hasWaited?: boolean;
}

/** The period after a write at `now`. */
export function afterWrite(period: WritePeriod | undefined, now: number): WritePeriod {
  if (period !== undefined && now < period.until) return { ...period, count: period.count + 1 };
  const contestedSince = period?.hasWaited === true ? period.contestedSince : undefined;
  if (contestedSince === undefined) return { count: 1, until: now + PERIOD_MS };
  const pauseMs = backoffMs({ lastedMs: now - contestedSince, shortestMs: PERIOD_MS });
  const until = now + Math.min(pauseMs, MAX_REWRITE_INTERVAL_MS);
  return { count: MAX_WRITES, until, contestedSince };
}

/** The period after a write has had to wait at `now`. */
export function afterWait(period: WritePeriod, now: number): WritePeriod {
  return { ...period, hasWaited: true, contestedSince: period.contestedSince ?? now };
}
