/** Nobody can run GitHub's workflows beforehand, so publishing must depend on little. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";
import { expect, test } from "vitest";
import { CHECKOUT } from "../lab/programs.ts";

interface Job {
  readonly needs?: string | readonly string[];
  readonly uses?: string;
  readonly permissions?: object;
  readonly steps?: readonly {
    readonly run?: string;
    readonly if?: string;
    readonly with?: { readonly path?: string };
  }[];
}

function jobsOf(file: string): Readonly<Record<string, Job>> {
  const workflow = load(readFileSync(join(CHECKOUT, file), "utf8"));
  return (workflow as { jobs: Record<string, Job> }).jobs;
}

test("the workflows use the version of kind that the tests use", () => {
  const read = (file: string): string => readFileSync(join(CHECKOUT, file), "utf8");
  const version = /^kind_version=(.*)/m.exec(read("scripts/setup.d/kind.sh"))?.[1];
  const used = read(".github/workflows/platforms.yaml").match(/(?<=k8s\.io\/kind@)\S+/g);
  expect(new Set(used)).toEqual(new Set([version]));
});

test("the image, the charts, and a release wait only for `make test`", () => {
  const { test: gate, publish, release } = jobsOf(".github/workflows/publish.yaml");
  expect([gate?.needs, publish?.needs, release?.needs]).toEqual([undefined, "test", "publish"]);

  const commands = Object.values(jobsOf(gate?.uses ?? ""))
    .flatMap(({ steps = [] }) => steps)
    .filter((step) => step.if !== "failure() || cancelled()")
    .flatMap(({ run }) => run ?? []);
  expect(commands).toEqual([expect.stringMatching(/ make test$/)]);
});

test("the job that signs looks nothing up in the registry or the release", () => {
  const { steps = [] } = jobsOf(".github/workflows/publish.yaml")["attach-and-sign"] ?? {};
  const script = steps.map(({ run }) => run).join("\n");
  expect(script).toContain("cosign sign");
  expect(script).not.toMatch(/release download|skopeo|\$VERSION/);
});

test.each(["test", "test-e2e", "soak"])("the job %s can't write, and uploads only logs", (name) => {
  const file = `.github/workflows/${name}.yaml`;
  const { steps = [], permissions } = jobsOf(file)[name] ?? {};
  expect(load(readFileSync(join(CHECKOUT, file), "utf8"))).toHaveProperty("permissions", {
    contents: "read",
  });
  expect(permissions).toBeUndefined();
  expect(steps.at(-2)?.run).toMatch(/--owner="\$USER" .*\/run\/herald-lab$/);
  expect(steps.at(-1)?.if).toContain("failure()");
  expect(steps.at(-1)?.with?.path).toBe("test-results/\n/run/herald-lab/*/logs/*.log\n");
});
