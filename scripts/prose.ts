/**
 * The prose check. It finds wording that makes pages, messages, and comments hard to read, as far
 * as a script can recognize it. docs/contributing/writing.md has the rules. `scripts/tidy.ts` runs
 * it. `node scripts/prose.ts [PATH...]` runs it alone.
 */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { proseOf, type Prose } from "./prose-extract.ts";

const ROOT = resolve(import.meta.dirname, "..");

/** This file contains the wording that the check refuses. */
const EXAMPLES = "scripts/prose.test.ts";

const MAX_WORDS = 30;

interface WordingRule {
  readonly pattern: RegExp;
  /** What to write instead. */
  readonly instead: string;
}

const WORDING: readonly WordingRule[] = [
  { pattern: /\bfor ever\b|\bwithout end\b/gi, instead: "indefinitely" },
  { pattern: /\banew\b/gi, instead: "again" },
  { pattern: /\bseldom\b/gi, instead: "rarely" },
  { pattern: /\bbeside\b/gi, instead: "alongside, next to, with" },
  { pattern: /\bbesides\b/gi, instead: "also, except" },
  {
    pattern: /\b(?:goes|go|went|going) on\b(?! (?:the|a|an|each|every|to)\b)/gi,
    instead: "continues, keeps",
  },
  { pattern: /\btold\b|\btells? (?:of|it)\b/gi, instead: "notified, reports, logs, says" },
  {
    pattern: /\b(?:taken|takes?|taking|took) for\b(?! granted)/gi,
    instead: "treated as, mistaken for",
  },
  { pattern: /\bmend(?:s|ed|ing)?\b|\bput right\b/gi, instead: "fix, correct" },
  {
    pattern: /\b(?:nobody|somebody|whoever)\b/gi,
    instead: "the program, node or person that you mean",
  },
  {
    pattern:
      /(?<!\b(?:there|here) )\b(?:is|are|was|were) no (?!longer\b|more\b|less\b|fewer\b|other\b|reason\b|need\b|guarantee\b)[a-z]+/gi,
    instead: "isn't a, aren't, has no",
  },
  { pattern: /(?<!not |n't )\b(?:has|have|had) to be\b/gi, instead: "must be" },
  {
    pattern: /\b(?:hears|heard|hearsay|deaf|asleep|slept)\b/gi,
    instead: "receives, received, paused: software isn't a person",
  },
  { pattern: /\bprocessor time\b/gi, instead: "CPU time" },
  { pattern: /\bfolders?\b/gi, instead: "directory" },
  { pattern: /\bjudg(?:e|es|ed|ing)\b/gi, instead: "check, validate" },
  { pattern: /\bdoors?\b/gi, instead: "interface, access to" },
  { pattern: /\bafresh\b/gi, instead: "again" },
  { pattern: /\bin vain\b/gi, instead: "without success" },
];

/**
 * A statement with an unclear subject. Questions can begin like this, and so can titles. Headings
 * and names of tests are titles if they have no full stop. The first words of a comment are a title
 * too ("What the command prints.").
 */
const RIDDLE =
  /^[*_("[]*(?:Who|What(?! (?:happens|to|you|if)\b)|Those (?:that|who)|One (?:that|which)|Of (?:two|these|those))\b/i;

/** One sentence per finding: the line, the words, and what to write instead. */
export function proseFindings(file: string, text: string): string[] {
  return proseOf(file, text).flatMap((prose) =>
    [...wordingFindings(prose), ...sentenceFindings(prose)].map(
      ({ offset, message }) => `${file}:${lineAt(prose, offset)}: ${message}`,
    ),
  );
}

interface Finding {
  readonly offset: number;
  readonly message: string;
}

function wordingFindings({ text }: Prose): Finding[] {
  return WORDING.flatMap(({ pattern, instead }) =>
    [...text.matchAll(pattern)].map((match) => ({
      offset: match.index,
      message: `"${match[0].replace(/\s+/g, " ")}": write ${instead}`,
    })),
  );
}

function sentenceFindings({ text, kind }: Prose): Finding[] {
  const findings: Finding[] = [];
  for (const { 0: sentence, index: offset } of text.matchAll(
    /\S[\s\S]*?(?:[.!?][)*_"]*(?=\s|$)|$)/g,
  )) {
    const words = sentence.split(/\s+/).filter((word) => /[\p{L}\p{N}]/u.test(word));
    // A message of several lines is a usage text or a picture.
    const hasSentences =
      kind === "page" || kind === "comment" || (kind === "message" && !text.includes("\n"));
    if (hasSentences && words.length > MAX_WORDS) {
      findings.push({
        offset,
        message: `a sentence of ${words.length} words ("${words.slice(0, 5).join(" ")} ..."): split it, ${MAX_WORDS} is the limit`,
      });
    }
    const start = RIDDLE.exec(sentence)?.[0];
    const isTitle =
      kind === "page" || kind === "title"
        ? !/[.;:]/.test(sentence)
        : kind === "comment" && start === "What" && text.slice(0, offset).trim() === "";
    if (start !== undefined && !isTitle && !sentence.endsWith("?")) {
      findings.push({ offset, message: `a statement begins with "${start}": name the subject` });
    }
  }
  return findings;
}

function lineAt({ text, line }: Prose, offset: number): number {
  return line + text.slice(0, offset).split("\n").length - 1;
}

/** The findings in all files, or in those whose paths begin with one of `paths`. */
export function proseBreaches(paths: readonly string[] = [""]): string[] {
  return proseFiles()
    .filter((file) => paths.some((path) => file.startsWith(path)))
    .flatMap((file) => proseFindings(file, readFileSync(join(ROOT, file), "utf8")));
}

function proseFiles(): string[] {
  return execFileSync("git", ["ls-files", "--cached", "--others", "--exclude-standard"], {
    cwd: ROOT,
    encoding: "utf8",
  })
    .split("\n")
    .filter((file) => file !== "" && file !== EXAMPLES && existsSync(join(ROOT, file)));
}

if (import.meta.main) {
  const paths = process.argv.slice(2);
  const findings = proseBreaches(paths.length === 0 ? undefined : paths);
  for (const finding of findings) console.log(finding);
  console.log(`prose: ${findings.length} findings`);
}
