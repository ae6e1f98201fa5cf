import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { SECTIONS } from "./troubleshooting.ts";

test("the troubleshooting page has each section that a message links to", () => {
  const page = readFileSync(new URL("../../docs/troubleshooting.md", import.meta.url), "utf8");
  const anchors = [...page.matchAll(/^## (.+)$/gm)].map(([, heading = ""]) =>
    heading.toLowerCase().replaceAll("'", "").replaceAll(" ", "-"),
  );
  expect(anchors).toEqual(expect.arrayContaining([...SECTIONS]));
});
