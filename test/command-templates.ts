/** Finds the commands that Herald prints in the product's source files. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { CHECKOUT } from "../lab/programs.ts";

/** Returns the pattern's matches, or those of its first group, by file. */
export function matchesOf(pattern: RegExp): Record<string, string[]> {
  const files = globSync("{lib,cli,controller,speaker}/**/*.{ts,tsx}", { cwd: CHECKOUT });
  const found = files
    .filter((file) => !/(\.test|-fake)\.ts$/.test(file))
    .map((file) => {
      const matches = readFileSync(join(CHECKOUT, file), "utf8").matchAll(pattern);
      return [file, [...matches].map(([all, group = all]) => group)] as const;
    });
  return Object.fromEntries(found.filter(([, matches]) => matches.length > 0));
}

/** Returns the text of each template with the tag `shell`, on one line, and with its `${…}`. */
export function commandTemplates(): string[] {
  return Object.values(matchesOf(/(?<!`)\bshell`((?:\$\{[^}]*\}|[^`])*)`/g))
    .flat()
    .map((template) => template.replaceAll(/\n */g, " "));
}

/** Returns a pattern that matches the commands that a template makes. */
export function patternOf(template: string): RegExp {
  const parts = template
    .split(/\$\{[^}]*\}/)
    .map((part) => part.replaceAll(/[$()*+.?[\\\]^{|}]/g, "\\$&"));
  return new RegExp(`^${parts.join(".+")}$`);
}
