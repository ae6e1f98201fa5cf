/** A pause is this share of the time that was already spent waiting: one second for each minute. */
const SHARE_OF_WAIT = 1 / 60;
/** However long the wait has been, Herald notices the change within this time. */
const LONGEST_MS = 60_000;

/**
 * The pause between two requests that check whether the user has done something, such as installing
 * a CRD or stopping MetalLB (milliseconds). That usually happens within minutes, but it may never
 * happen, so the pause grows to a minute within an hour.
 */
export function pollPauseMs(options: {
  readonly waitedMs: number;
  readonly shortestMs: number;
}): number {
  return Math.min(Math.max(options.shortestMs, SHARE_OF_WAIT * options.waitedMs), LONGEST_MS);
}
