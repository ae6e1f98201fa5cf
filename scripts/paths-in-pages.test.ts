/** MkDocs checks the links in pages. This test checks the paths that they name in code spans. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";

const ROOT = join(import.meta.dirname, "..");
const PATH = /`((?:bench|charts|cli|controller|crds|docs|lib|scripts|speaker|test)\/[\w./-]*)`/g;

test("every path that a page names exists", () => {
  const pages = globSync(["*.md", "{charts,docs}/**/*.md"], { cwd: ROOT });
  const named = pages.flatMap((page) => {
    const text = readFileSync(join(ROOT, page), "utf8");
    return [...text.matchAll(PATH)].map(([, path = ""]) => ({ page, path }));
  });
  expect(named).not.toEqual([]);
  expect(named.filter(({ path }) => !existsSync(join(ROOT, path)))).toEqual([]);
});
