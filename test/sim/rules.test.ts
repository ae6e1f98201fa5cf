/**
 * `npm run sim -- --rules` switches rules of the election off by replacing their code, and takes
 * minutes. This test finds at once if the quoted code has changed.
 */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { rules } from "./rules.ts";

test("the code of every rule occurs in its file", () => {
  const stale = rules.filter(({ off: [file, code] }) => {
    const source = readFileSync(new URL(`../../speaker/election/${file}`, import.meta.url), "utf8");
    return !source.includes(code);
  });
  expect(stale).toEqual([]);
});
