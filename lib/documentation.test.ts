import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const ROOT = join(import.meta.dirname, "..");
const COMMENT = /\/\*.*?\*\/|^ *(\/\/|#) .*?$/gms;

test("messages name a page only with pageUrl or herald.pages, because users have no clone", () => {
  const sources = ["{cli,controller,lib,speaker}/**/*.{ts,tsx}", "charts/herald/templates/**/*.*"];
  const files = globSync(sources, { cwd: ROOT, exclude: ["**/*.test.ts"] });
  const hasPath = (file: string): boolean =>
    /docs\/\w/.test(readFileSync(join(ROOT, file), "utf8").replaceAll(COMMENT, ""));
  expect(files).toContain("charts/herald/templates/NOTES.txt");
  expect(files.filter(hasPath)).toEqual([]);
});
