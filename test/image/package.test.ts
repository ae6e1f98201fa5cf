/** The chart's archive from scripts/package. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { load } from "js-yaml";
import { afterAll, test } from "vitest";
import { CHECKOUT, findProgram } from "../../lab/programs.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";

const folder = mkdtempSync(join(tmpdir(), "herald-package-test-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/**
 * Packs the chart with scripts/package into a new directory, and returns the archive's path. No
 * file has that path if the chart has another version than Herald.
 */
function packChart(name: string): string {
  execFileSync(join(CHECKOUT, "scripts/package"), [join(folder, name), "example.org/herald"], {
    env: { ...process.env, GITHUB_REPOSITORY: "example/herald" },
  });
  return join(folder, name, `herald-${heraldVersion}.tgz`);
}

test("helm renders the archive with Herald's version and the given image", (context) => {
  const helm = findProgram("helm");
  if (helm === undefined) return context.skip("needs helm: run 'scripts/setup helm'");
  const rendered = execFileSync(
    helm,
    ["template", "herald", packChart("rendered"), "--namespace", "metallb-system"],
    { encoding: "utf8", maxBuffer: 16 * 1024 * 1024 },
  );
  assert.ok(
    rendered.includes(`image: "example.org/herald:${heraldVersion}"`) ||
      rendered.includes(`image: example.org/herald:${heraldVersion}`),
  );
});

test("the chart named metallb says that it's Herald, and renders the same objects", (context) => {
  const helm = findProgram("helm");
  if (helm === undefined) return context.skip("needs helm: run 'scripts/setup helm'");
  const run = (...args: string[]): string =>
    execFileSync(helm, args, { encoding: "utf8", maxBuffer: 16 * 1024 * 1024 });
  const render = (chart: string): string =>
    run("template", "metallb", chart).replaceAll(/^# Source: .*/gm, "");
  const herald = packChart("both");
  const renamed = join(folder, "both/metallb", `metallb-${heraldVersion}.tgz`);

  const { name, description } = load(run("show", "chart", renamed)) as Record<string, string>;
  assert.equal(name, "metallb");
  assert.match(description ?? "", /^Herald/);
  assert.equal(render(renamed), render(herald));
});

test.for([
  ["1.2.3+dc0a70e3d69d", "v1.2.3"],
  ["0.0.0-edge+dc0a70e3d69d", "main"],
] as const)("the version %s, as Flux sets it, links to %s", ([version, revision], context) => {
  const helm = findProgram("helm");
  if (helm === undefined) return context.skip("needs helm: run 'scripts/setup helm'");
  const run = (...args: string[]): string =>
    execFileSync(helm, args, { cwd: folder, encoding: "utf8", maxBuffer: 16 * 1024 * 1024 });
  execFileSync("tar", ["--extract", "--file", packChart(revision)], { cwd: folder });
  run("package", "herald", "--version", version);

  const alerts = "--set=prometheus.prometheusRule.enabled=true";
  const rendered = run("template", "herald", `herald-${version}.tgz`, alerts);
  const revisions = rendered.match(/(?<=example\/herald\/blob\/)[^/]+/g);
  assert.deepEqual([...new Set(revisions)], [revision]);
});

test("Artifact Hub finds the sources and the changes of the release", () => {
  const text = execFileSync(
    "tar",
    ["--extract", "--to-stdout", "--file", packChart("described"), "herald/Chart.yaml"],
    { encoding: "utf8" },
  );
  const { home, annotations } = load(text) as { home: string; annotations: Record<string, string> };
  assert.equal(home, "https://github.com/example/herald");
  const changes = load(annotations["artifacthub.io/changes"] ?? "") as unknown[];
  assert.ok(
    changes.length > 0 && changes.every((change) => typeof change === "string"),
    JSON.stringify(changes),
  );
});
