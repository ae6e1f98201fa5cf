const ELLIPSIS = "...";
/** A longer word, such as a pasted blob, is cut in its middle, so that its start still shows. */
const MAX_WORD = 40;

/**
 * Limits a text to `limit` UTF-16 code units, including the "..." that marks a cut. It cuts between
 * words, and never through a surrogate pair: the API server would store another text for half of
 * one, and a reconciler would write it again and again.
 */
export function shorten(text: string, limit: number): string {
  if (text.length <= limit) return text.toWellFormed();
  const end = limit - ELLIPSIS.length;
  const space = Math.max(text.lastIndexOf(" ", end), text.lastIndexOf("\n", end));
  const kept = text.slice(0, space > 0 && end - space <= MAX_WORD ? space : end);
  return kept.replace(/\p{Surrogate}$/u, "").toWellFormed() + ELLIPSIS;
}
