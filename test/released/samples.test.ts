import { hash } from "node:crypto";
import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

// Without this test, a search and replace could rename a field in both the code and its sample.
test("the samples of a release never change", () => {
  const files = globSync(`${import.meta.dirname}/0.1.0/*.yaml`).sort();
  const content = Buffer.concat(files.map((file) => readFileSync(file)));
  expect(
    hash("sha256", content).slice(0, 16),
    "A sample has changed, but clusters still run the version that wrote it. " +
      "Restore the sample, and keep the old field readable",
  ).toBe("6a5e65d8bb710aa3");
});
