/** How long and how often to check a condition, and how to describe it if the wait times out. */
export interface PollOptions {
  readonly timeoutMs: number;
  /** Completes the sentence "waited 5 s for ...". */
  readonly what: string;
  /** Pause between two checks. The default is 200 ms. */
  readonly intervalMs?: number;
}

/**
 * Repeats a check until it returns a value, and returns that value. An error in the check ends the
 * wait.
 *
 * @throws Error with the description after the timeout.
 */
export async function poll<T>(
  look: () => T | undefined | false | null | Promise<T | undefined | false | null>,
  options: PollOptions,
): Promise<T> {
  const end = performance.now() + options.timeoutMs;
  for (;;) {
    // If this process was paused, the condition is checked once more at the end.
    const begin = performance.now();
    const seen = await look();
    if (seen !== undefined && seen !== false && seen !== null) return seen;
    if (begin > end) throw new Error(`waited ${options.timeoutMs / 1000} s for ${options.what}`);
    await pause(options.intervalMs ?? 200);
  }
}

/** Resolves after this time (milliseconds). */
export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
