/**
 * Builds the shell commands that Herald suggests in its messages. Administrators paste them, and
 * their values, such as labels, can come from other users of the cluster. So each value is quoted.
 */

declare const isSafe: unique symbol;

/** A command line whose values are safely quoted. Only the template tag `shell` creates one. */
export type ShellCommand = string & { readonly [isSafe]: true };

type Word = string | number;

/** A word that no shell changes. */
const PLAIN = /^[\w/][\w=:,./-]*$/;
/**
 * Matches the characters that quotes don't make harmless: a program takes a leading dash for an
 * option, a terminal acts on control characters, and shells disagree about quotes and backslashes.
 * No valid name has any.
 */
const UNSAFE = /^-|\\.?|'|[^ -~]/g;
/**
 * Matches what quotes don't keep as it is in every shell: a typographic single quote, a character
 * that a terminal hides or acts on, and a backslash that fish takes for an escape.
 */
const UNQUOTABLE = /[\u2018-\u201b\p{C}\p{Zl}\p{Zp}]|\\(\\|$)/u;
/**
 * Matches what some shell expands inside double quotes, or takes for their end, as PowerShell does
 * with typographic ones.
 */
const SPECIAL_IN_DOUBLE_QUOTES = /[$`!%"\u201c-\u201f]/u;

/**
 * A template tag that makes each value one word, and a list one word for each entry. Put no quotes
 * around a value. Unsafe characters become "?", and a line break in the template becomes a space.
 */
export function shell(
  template: TemplateStringsArray,
  ...values: readonly (Word | readonly Word[])[]
): ShellCommand {
  const parts = template.map((part, index) => {
    const words = [values[index] ?? []].flat().map(quoted);
    return part.replaceAll(/\n */g, " ") + words.join(" ");
  });
  return parts.join("") as ShellCommand;
}

/**
 * Quotes the user's own value of a flag, such as a path, without changing it. Undefined if that
 * isn't possible.
 */
export function quotedExactly(text: string): string | undefined {
  if (UNQUOTABLE.test(text)) return undefined;
  if (text.includes("'")) return SPECIAL_IN_DOUBLE_QUOTES.test(text) ? undefined : `"${text}"`;
  return PLAIN.test(text) ? text : `'${text}'`;
}

function quoted(word: Word): string {
  const text = String(word).replaceAll(UNSAFE, "?");
  return PLAIN.test(text) ? text : `'${text}'`;
}
