import { appendFileSync } from "node:fs";

/** Longest line of the summary. The log has the full messages. */
const MAX_LINE_LENGTH = 500;

/**
 * Adds a line to the summary that ends `make test` and `make test-e2e`. Outside those commands, it
 * prints the line to the standard error.
 */
export function addToSummary(text: string): void {
  const line = text.replaceAll(/\s+/g, " ").slice(0, MAX_LINE_LENGTH);
  const file = process.env["HERALD_TEST_SUMMARY"];
  if (file === undefined) console.error(line);
  else appendFileSync(file, `${line}\n`);
}
