import assert from "node:assert/strict";
import { test } from "vitest";
import { releaseRefusals } from "./release-checks.ts";

const clean = {
  version: "1.2.3",
  changelog: "# Changelog\n\n## Unreleased\n\n## 1.2.3 (2026-11-21)\n",
  changedFiles: [],
};

test("releases a clean tree whose version is in the changelog", () => {
  assert.deepEqual(releaseRefusals(clean), []);
});

test("uncommitted changes and a missing changelog entry each prevent a release", () => {
  assert.match(
    releaseRefusals({ ...clean, changedFiles: [" M README.md", "?? x"] }).join(),
    /2 files .* " M README.md"/,
  );
  for (const version of ["1.2.4", "1.2", "2.3"]) {
    assert.match(
      releaseRefusals({ ...clean, version }).join(),
      new RegExp(`no heading "## ${version}"`),
    );
  }
});
