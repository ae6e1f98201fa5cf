/** The title of a test. If there is a reason to skip the test, the title shows it. */
export function withSkipReason(title: string, reason: string | undefined): string {
  return reason === undefined ? title : `${title} (${reason})`;
}
