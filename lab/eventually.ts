import { type PollOptions, pause } from "./poll.ts";

/**
 * Repeats an assertion until it succeeds, and returns its result.
 *
 * @throws Error with the last failure's message after the timeout.
 */
export async function eventually<T>(
  assertion: () => T | Promise<T>,
  options: PollOptions,
): Promise<T> {
  const end = performance.now() + options.timeoutMs;
  for (;;) {
    // If this process was paused, the condition is checked once more at the end.
    const begin = performance.now();
    try {
      return await assertion();
    } catch (error) {
      if (begin > end) {
        throw new Error(
          `waited ${options.timeoutMs / 1000} s for ${options.what}: ` +
            `${error instanceof Error ? error.message : String(error)}`,
          { cause: error },
        );
      }
      await pause(options.intervalMs ?? 200);
    }
  }
}
