/**
 * Names the typing mistakes that are hard to see, such as the en dash that a word processor makes
 * of a hyphen. They only get a message: correcting them would change what stored objects mean.
 */
import { shorten } from "./shorten.ts";

/** A quotation has at most this many characters of the text, so that what follows it isn't cut. */
const MAX_QUOTED = 100;

/** Characters that are invisible, or that look like ASCII. The first matching name applies. */
const DECEPTIVE: readonly (readonly [RegExp, string])[] = [
  [/[\n\r\u2028\u2029]/, "a line break"],
  [/\t/, "a tab"],
  [/\u2013/, 'an en dash instead of "-"'],
  [/\u2014/, 'an em dash instead of "-"'],
  [/(?!-)\p{Dash}/u, 'another dash than "-"'],
  [/[\u00a0\u2007\u202f]/, "a no-break space"],
  [/(?! )\p{Space_Separator}/u, "an unusual space"],
  [/[\p{Control}\p{Format}\p{Default_Ignorable_Code_Point}]/u, "an invisible character"],
  [/[\p{Initial_Punctuation}\p{Final_Punctuation}]/u, "a typographic quotation mark"],
];

/** Stray separators, which are left over from a list or from copying. */
const AT_THE_EDGE: readonly (readonly [RegExp, string])[] = [
  [/, *$/, "ends with a comma"],
  [/^ *,/, "starts with a comma"],
  [/ $/, "ends with a space"],
  [/^ /, "starts with a space"],
];

/**
 * What is hard to see in a text that may be in any language, as a predicate such as "ends with a
 * space". Undefined if there is nothing. The result contains no part of the text.
 */
export function mistakeInFreeText(text: string): string | undefined {
  return (
    describeCharacter(text, DECEPTIVE) ?? AT_THE_EDGE.find(([pattern]) => pattern.test(text))?.[1]
  );
}

/** Like `mistakeInFreeText`, for a name or an address, which has only ASCII and no spaces. */
export function mistakeIn(text: string): string | undefined {
  return (
    mistakeInFreeText(text) ??
    describeCharacter(text, [[/\P{ASCII}/u, "a character that isn't ASCII"]]) ??
    (text.includes(" ") ? "contains a space" : undefined)
  );
}

function describeCharacter(text: string, names: typeof DECEPTIVE): string | undefined {
  for (const [pattern, name] of names) {
    const code = pattern.exec(text)?.[0].codePointAt(0);
    if (code === undefined) continue;
    return `contains U+${code.toString(16).toUpperCase().padStart(4, "0")}, ${name}`;
  }
  return undefined;
}

/** The text in quotation marks, with escapes such as \u2013 for all but printable ASCII. */
export function quoteVisibly(text: string): string {
  return JSON.stringify(shorten(text, MAX_QUOTED)).replaceAll(
    /[^ -~]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

/** Quotes an invalid name or address, and names its mistake: `"lan " (it ends with a space)`. */
export function quoteMistyped(text: string): string {
  const mistake = mistakeIn(text);
  return quoteVisibly(text) + (mistake === undefined ? "" : ` (it ${mistake})`);
}
