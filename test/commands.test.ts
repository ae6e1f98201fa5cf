/**
 * `make test` and `make test-e2e` fail if any part fails or doesn't start. These tests run the real
 * Makefile, scripts/test, and vitest configuration in a checkout with tiny tests and no setup.
 */
import { spawnSync } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { CHECKOUT } from "../lab/programs.ts";

const REAL_FILES = [
  ".ci/run",
  "Makefile",
  "scripts/restore-owner",
  "scripts/test",
  "vitest.config.ts",
  "test/patience.ts",
  "test/seed.ts",
  "test/seed-setup.ts",
  "test/skip-reason.ts",
  "test/summary.ts",
  "test/summary-reporter.ts",
];

const SUCCEEDS = "#!/bin/sh\n";

/** A test file. It appends its path to the file `ran`. */
function testFile(tests: string): string {
  return `
    import { appendFileSync } from "node:fs";
    import { relative } from "node:path";
    import { test } from "vitest";
    appendFileSync("ran", relative(".", import.meta.filename) + "\\n");
    ${tests}`;
}

const PASSES = testFile('test("passes", () => {});');
const FAILS_ONCE = testFile(`
  let tries = 0;
  test("fails once", () => {
    tries += 1;
    if (tries === 1) throw new Error("the first try");
  });`);

/** The tiny test files of the checkout: one for each vitest project. */
const TESTS = {
  "new-directory/new.test.ts": PASSES,
  "test/image/image.test.ts": PASSES,
  "test/kind/new.test.ts": PASSES,
  "test/kind/readme.test.ts": PASSES,
  "test/lab/new/new.test.ts": PASSES,
  "test/lab/reports/reports-over-time.test.ts": PASSES,
  "test/lab/situations/situations.test.ts": PASSES,
  "test/lab/walkthrough/walkthrough.test.ts": PASSES,
  "test/rights-of-run.test.ts": PASSES,
};

const SCRIPTS = { start: "true", check: "true" };

const STAND_INS = {
  "package.json": JSON.stringify({ type: "module", scripts: SCRIPTS }),
  "scripts/setup": SUCCEEDS,
  "scripts/image": SUCCEEDS,
  "scripts/package": SUCCEEDS,
  "scripts/with-node": SUCCEEDS,
  "scripts/with-docker": '#!/bin/sh\nexec "$@"\n',
  "scripts/on-clean-debian": '#!/bin/sh\nexec sh -c "$3"\n',
  "scripts/build.ts": "",
  "dist/site-tools/bin/mkdocs": SUCCEEDS,
  "test/endurance/main.ts": "",
  "test/fuzz/main.ts": "",
  "test/sim/main.ts": "",
  "test/kind/global-setup.ts": "export function setup() {}",
};

interface Result {
  readonly status: number | null;
  /** The summary at the end of the command's output. */
  readonly summary: string;
  readonly stdout: string;
  readonly checkout: string;
}

/** Runs a command in a new checkout, in which `changes` replace or add files. */
function run(command: string, changes: Readonly<Record<string, string>>): Result {
  const checkout = mkdtempSync(join(tmpdir(), "herald-commands-"));
  onTestFinished(() => rmSync(checkout, { recursive: true, force: true }));
  symlinkSync(join(CHECKOUT, "node_modules"), join(checkout, "node_modules"));
  for (const file of REAL_FILES) cpSync(join(CHECKOUT, file), join(checkout, file));
  for (const [file, text] of Object.entries({ ...STAND_INS, ...TESTS, ...changes })) {
    mkdirSync(dirname(join(checkout, file)), { recursive: true });
    writeFileSync(join(checkout, file), text, { mode: 0o755 });
  }
  // The command must not inherit the variables of the make and the vitest that run this test.
  const env = { PATH: process.env["PATH"], HOME: checkout };
  const { status, stdout } = spawnSync(command, {
    shell: true,
    cwd: checkout,
    env,
    encoding: "utf8",
  });
  return { status, summary: stdout.split(/^Summary.*\n/m).at(-1) ?? "", stdout, checkout };
}

test("both commands together run each file once, and name retries and allowed skips", () => {
  const { status, summary, stdout, checkout } = run(".ci/run", {
    "new-directory/new.test.ts": testFile('test("passes", () => console.log("chatter"));'),
    "test/image/image.test.ts": FAILS_ONCE.replace(
      "the first try",
      "stream error: stream ID 33; INTERNAL_ERROR; received from peer",
    ),
    "test/kind/new.test.ts": FAILS_ONCE,
    "test/lab/walkthrough/walkthrough.test.ts": FAILS_ONCE,
    "test/lab/new/new.test.ts": testFile('test.skip("not on this system: needs VRF", () => {});'),
  });
  expect(status, summary).toBe(0);
  expect(stdout).not.toContain("chatter");
  expect(readFileSync(join(checkout, "test-results/main/unit.log"), "utf8")).toContain("chatter");
  expect(summary).toMatch(/\n8 passed, 0 failed\n$/);
  const ran = readFileSync(join(checkout, "ran"), "utf8").trim().split("\n");
  expect(ran.toSorted()).toEqual(Object.keys(TESTS));
  expect(summary).toContain("needed a retry: test/image/image.test.ts > fails once: stream error");
  expect(summary).toContain("needed a retry: test/kind/new.test.ts > fails once: the first try");
  expect(summary).toContain(
    "needed a retry: test/lab/walkthrough/walkthrough.test.ts > fails once",
  );
  expect(summary).toContain("skipped: test/lab/new/new.test.ts > not on this system: needs VRF");
});

test("a unit test isn't retried, and its failure fails CI although make test-e2e passes", () => {
  const { status, summary, stdout } = run(".ci/run", {
    "new-directory/new.test.ts": FAILS_ONCE,
    "package.json": JSON.stringify({ type: "module", scripts: { check: "echo too wide; false" } }),
  });
  expect(stdout).toMatch(/Error: the first try\n.*new\.test\.ts:\d+/);
  expect(stdout).toContain("too wide");
  expect(summary).toMatch(/\n8 passed, 2 failed\n$/);
  expect(status).not.toBe(0);
  expect(summary).toContain("FAILED: new-directory/new.test.ts > fails once: the first try");
  expect(summary).toMatch(/^main tests: FAILED/m);
  expect(summary).toMatch(/^e2e tests: passed/m);
});

test("CI fails if only npm start does", () => {
  const { status, summary } = run(".ci/run", {
    "package.json": JSON.stringify({ type: "module", scripts: { ...SCRIPTS, start: "false" } }),
  });
  expect(status).not.toBe(0);
  expect(summary).toContain("npm start && npm run check: FAILED");
  expect(summary).toMatch(/\n9 passed, 1 failed\n$/);
});

test("a global setup that throws, or a test that skips itself, fails only its own part", () => {
  const { status, summary, stdout } = run("make test-e2e", {
    "test/kind/global-setup.ts": 'export function setup() { throw new Error("no cluster"); }',
    "test/lab/new/new.test.ts": testFile('test("needs BIRD", ({ skip }) => skip());'),
  });
  expect(status).not.toBe(0);
  expect(stdout).toContain("no cluster");
  expect(summary).toMatch(/^kind: FAILED/m);
  expect(summary).toMatch(/^lab: FAILED/m);
  expect(summary).toContain("DID NOT RUN: test/lab/new/new.test.ts > needs BIRD");
  expect(summary).toMatch(/^situations: passed/m);
});

test("a part runs alone, keeps what other parts recorded, and lists its slowest files", () => {
  const { status, stdout, checkout } = run("scripts/test e2e rights", {
    "test-results/audit/requests": "of kind",
  });
  expect(status).toBe(0);
  expect(stdout.match(/^\S+(?=: passed)/gm)).toEqual(["setup", "build", "rights"]);
  expect(stdout).toMatch(/^Slowest files\n +\d+ s {2}test\/rights-of-run.test.ts$/m);
  expect(readFileSync(join(checkout, "test-results/audit/requests"), "utf8")).toBe("of kind");
});

test.skipIf(process.getuid?.() !== 0)(
  "a failed run as root gives its files to the clone's owner, but not what they link to",
  () => {
    const commands = [
      "chown 1234 .",
      "rm node_modules && ln -s other node_modules && ln -s ../other dist/link",
      "ln other/b dist/b",
      "! make test >/dev/null",
      "stat --format %u dist/site-tools test-results/main/summary other other/a other/b | xargs",
    ];
    const files = { "scripts/setup": "#!/bin/sh\nexit 1\n", "other/a": "", "other/b": "" };
    expect(run(commands.join(" && "), files).stdout).toBe("1234 1234 0 0 0\n");
  },
);

test("an unknown part fails the command, which lists the parts", () => {
  const { status, stdout } = run("scripts/test main lab 2>&1", {});
  expect(status).toBe(2);
  expect(stdout).toContain("unit lab-main simulation");
});

test("make soak gives all parts a new seed, and says how to repeat a failure", () => {
  const { status, stdout } = run("make soak", {
    "lib/property.test.ts": `import "fast-check";${PASSES}`,
    "test/lab/situations/random-faults.test.ts": PASSES,
    "test/lab/guest/kernel.test.ts": PASSES,
    "test/chart/gitops.test.ts": PASSES,
    "test/fuzz/main.ts":
      'import { SEED } from "../seed.ts"; throw new Error(`fails with ${SEED}`);',
  });
  const seed = /Error: fails with (\d+)/.exec(stdout)?.[1];
  expect(status).not.toBe(0);
  expect(stdout).toMatch(/^properties: passed/m);
  expect(stdout).toMatch(/^random-faults: passed/m);
  expect(stdout).toMatch(/^cut-limits: passed/m);
  expect(stdout).toMatch(/^rare-cases: passed/m);
  expect(stdout).toMatch(/^slowest: passed/m);
  expect(stdout).toMatch(/^reports: passed/m);
  expect(stdout).toMatch(/^endurance: passed/m);
  expect(stdout).toContain(`To repeat this run: HERALD_SEED=${seed} make soak`);
});
