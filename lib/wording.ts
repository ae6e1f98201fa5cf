/** How lists and quantities read in a sentence. */

/** How many names a long list shows by default before it ends with "and 5 more". */
const MAX_NAMES = 3;

/** Joins names for a sentence: "a", "a and b", "a, b, and c", or "a, b, c, and 5 more". */
export function listOf(names: readonly string[], limit = MAX_NAMES): string {
  const shown =
    names.length <= limit + 1 ? names : [...names.slice(0, limit), `${names.length - limit} more`];
  if (shown.length <= 2) return shown.join(" and ");
  return `${shown.slice(0, -1).join(", ")}, and ${shown.at(-1)}`;
}

/** Puts a number before a noun in the right form: "1 node" or "3 nodes". */
export function countOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
