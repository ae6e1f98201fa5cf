/**
 * Finds the prose in a file: paragraphs of Markdown, descriptions and comments in YAML, and
 * comments and strings in programs. Code and quotations are replaced, and line breaks are kept, so
 * that each finding has the right line.
 */

export interface Prose {
  /** Line of the file that the text begins on, from 1. */
  readonly line: number;
  readonly text: string;
  /**
   * A page is Markdown, or a description that a reference page is made from. A message is a text in
   * a program, a title one in a test.
   */
  readonly kind: "page" | "comment" | "message" | "title";
}

/** Replaces code in a sentence. It counts as one word, and no rule matches it. */
const CODE = "x1";

/** The prose of a file. Empty for other kinds of files. */
export function proseOf(file: string, text: string): Prose[] {
  if (file.endsWith(".md")) return markdownProse(text);
  if (file.endsWith("NOTES.txt")) return markdownProse(text.replace(/\{\{[\s\S]*?\}\}/g, blank));
  if (/\.(tsx?|css|go|tpl)$|values\.schema\.json$/.test(file)) {
    return programProse(text, file.endsWith(".test.ts") ? "title" : "message");
  }
  if (/\.ya?ml$/.test(file)) return [...hashComments(text), ...yamlDescriptions(text)];
  if (/(^|\/)Makefile$|\.sh$/.test(file) || text.startsWith("#!/usr/bin/env bash")) {
    return [...hashComments(text), ...shellMessages(text)];
  }
  return [];
}

function blank(text: string): string {
  return CODE + text.replace(/[^\n]/g, "");
}

function withoutCode(text: string): string {
  return text
    .replace(/(`+)[^`]+\1/g, blank)
    .replace(/\]\([^)\s]*\)/g, "]")
    .replace(/"[^"]{1,300}"|“[^”]{1,300}”/g, blank);
}

function markdownProse(page: string): Prose[] {
  const lines = page
    .replace(/^( *)(```|~~~)[\s\S]*?^\1\2.*$/gm, (block) => block.replace(/[^\n]/g, ""))
    .replace(/<!--[\s\S]*?-->/g, (comment) => comment.replace(/[^\n]/g, ""))
    .split("\n");
  const pieces: { line: number; text: string }[] = [];
  let isOpen = false;
  for (const [index, line] of lines.entries()) {
    const isCode = /^(?: {4}|\t)/.test(line) && !isOpen;
    if (line.trim() === "" || isCode) {
      // Indented code can only begin after an empty line or more code.
      if (!isCode) isOpen = false;
      continue;
    }
    if (/^\s*\|/.test(line)) {
      pieces.push(
        ...line.split(/(?<!\\)\|/).map((text) => ({ line: index + 1, text: text.trim() })),
      );
      isOpen = false;
      continue;
    }
    // A line with columns, as in a list of commands, isn't part of the sentence before it.
    const begins =
      /^\s*(?:[-*+]|\d+\.|#+|>)\s+/.exec(line)?.[0] ?? (/\S {2,}\S/.test(line) ? "" : undefined);
    const last = pieces.at(-1);
    if (isOpen && begins === undefined && last !== undefined) last.text += `\n${line}`;
    else pieces.push({ line: index + 1, text: line.slice(begins?.length ?? 0) });
    isOpen = !line.startsWith("#");
  }
  return pieces
    .filter(({ text }) => text !== "")
    .map(({ line, text }) => ({ line, text: withoutCode(text), kind: "page" }));
}

/**
 * Comments, strings, and regular expressions in TypeScript and in Helm's templates. Regular
 * expressions are included only because they can contain quotes.
 */
const TOKENS =
  /\/\*[\s\S]*?\*\/|(?:(?<=^|\s)\/\/.*(?:\n\s*(?=\/\/))?)+|"(?:[^"\\\n]|\\.)*"|`(?:[^`\\]|\\[\s\S])*`|(?<=[(,=:[!&|?{};]\s*|return )\/(?![*/])(?:[^/\\\n[]|\\.|\[(?:[^\]\\\n]|\\.)*\])+\/[a-z]*/gm;

function programProse(program: string, kind: Prose["kind"]): Prose[] {
  return [...program.matchAll(TOKENS)].flatMap(({ 0: token, index }): Prose[] => {
    const line = program.slice(0, index).split("\n").length;
    if (/^\/[/*]/.test(token)) {
      return commentProse(
        token
          .replace(/^\s*(?:\/\*+|\*+\/|\*(?!\/)|\/\/)|\*\/$/gm, "")
          .replace(/@param [\w.]+|@\w+/g, "."),
        line,
      );
    }
    // Messages have more than one word. Names, paths, and keys have one.
    if (token.startsWith("/") || !/[a-z]+ [a-z]+/i.test(token)) return [];
    return [
      {
        line,
        text: token
          .slice(1, -1)
          .replaceAll("\\n", "  ")
          .replace(/\$\{[^}]*\}/g, blank)
          .replace(/\\"[^"]*\\"/g, blank),
        kind,
      },
    ];
  });
}

function hashComments(text: string): Prose[] {
  return [...text.matchAll(/(?:(?<=^|\s)#(?!!).*(?:\n\s*(?=#))?)+/gm)].flatMap(
    ({ 0: comment, index }) =>
      commentProse(comment.replace(/^\s*#+/gm, ""), text.slice(0, index).split("\n").length),
  );
}

/**
 * Comments are Markdown, as far as they have lists, tables, and examples. `line`: where the comment
 * begins.
 */
function commentProse(comment: string, line: number): Prose[] {
  return markdownProse(comment).map((prose) => ({
    ...prose,
    line: line + prose.line - 1,
    kind: "comment",
  }));
}

function shellMessages(text: string): Prose[] {
  return [...text.matchAll(/^ *(?:say|missing|echo) "([^"]+)"/gm)].map(
    ({ 1: message = "", index }) => ({
      line: text.slice(0, index).split("\n").length,
      text: message.replace(/\$\{[^}]*\}|\$\w+/g, CODE),
      kind: "message",
    }),
  );
}

/** `description: ...` and the indented lines that continue it. */
function yamlDescriptions(text: string): Prose[] {
  return [...text.matchAll(/^( *)(?:- )?(?:description|message|summary): (.*(?:\n\1 +.*)*)/gm)].map(
    ({ 2: value = "", index }) => ({
      line: text.slice(0, index).split("\n").length,
      text: withoutCode(value.replace(/^[|>][+-]?(?=\n)|^["']|["']$/g, "")),
      kind: "page",
    }),
  );
}
