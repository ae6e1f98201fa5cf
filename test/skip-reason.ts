/**
 * Starts the reason for skipping a test that no setup could make run, because it needs another
 * distribution or kernel. Any other skipped test fails its part of scripts/test.
 */
export const UNSUPPORTED_SYSTEM = "not on this system:";

/** The title of a test. If there is a reason to skip the test, the title shows it. */
export function withSkipReason(title: string, reason: string | undefined): string {
  return reason === undefined ? title : `${title} (${reason})`;
}
