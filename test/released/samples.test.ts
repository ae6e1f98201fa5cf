import { hash } from "node:crypto";
import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";

/** The hash of the samples in each directory, except for `next/`. */
const HASHES: Readonly<Record<string, string>> = {
  "0.1.0": "6a5e65d8bb710aa3",
  "0.1.0+claims": "52ab9a9e241dcbaf",
  "0.2.0": "279c68ec485c4545",
};

const cwd = import.meta.dirname;
const VERSIONS = new Set([...Object.keys(HASHES), ...globSync("[0-9]*", { cwd })]);

// Without this test, a search and replace could rename a field in both the code and its sample.
test.each([...VERSIONS])("the samples of %s never change", (version) => {
  const files = globSync(`${cwd}/${version}/*.yaml`).sort();
  const content = Buffer.concat(files.map((file) => readFileSync(file)));
  expect(
    hash("sha256", content).slice(0, 16),
    "A sample has changed, but clusters still run the version that wrote it. " +
      "Restore the sample, and keep the old field readable. For a new release, add its hash",
  ).toBe(HASHES[version]);
});
