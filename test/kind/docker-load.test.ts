/** Needs no cluster, but it's here because the tests on kind run where Docker is. */
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { heraldImage } from "./release.ts";

test("docker load accepts the image", () => {
  const output = execFileSync("docker", ["load", "--input", heraldImage()], { encoding: "utf8" });
  expect(output).toContain(`herald:${heraldVersion}`);
});
