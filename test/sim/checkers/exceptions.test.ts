import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { EXCEPTIONS } from "./exceptions.ts";

test("the documentation shows exactly the exceptions that the checkers allow", () => {
  const page = new URL("../../../docs/contributing/availability.md", import.meta.url);
  const rows = EXCEPTIONS.map(
    ({ event, bound, metalLb }) => `| ${event} | ${bound} | ${metalLb} |`,
  );
  expect(readFileSync(page, "utf8")).toContain(`|---|---|---|\n${rows.join("\n")}\n\n`);
});
