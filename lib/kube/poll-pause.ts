/** A pause is this share of the wait so far, within its limits. */
const SHARE_OF_WAIT = 1 / 60;
const LONGEST_MS = 60_000;

/**
 * The pause between two requests that wait for a step of the user (milliseconds). Such a step
 * usually comes within minutes, but it may never come, so the pause grows to a minute in an hour.
 */
export function pollPauseMs(options: {
  readonly waitedMs: number;
  readonly shortestMs: number;
}): number {
  return Math.min(Math.max(options.shortestMs, SHARE_OF_WAIT * options.waitedMs), LONGEST_MS);
}
