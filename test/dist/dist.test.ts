import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { PATIENCE_MS } from "../patience.ts";

const run = promisify(execFile);
const root = resolve(import.meta.dirname, "../..");

/** A directory outside the repository, with only the bundle and no node_modules. */
let dist = "";

/** The variables that a speaker requires. */
const SPEAKER_ENVIRONMENT = {
  METALLB_NODE_NAME: "node1",
  METALLB_ML_BIND_ADDR: "127.0.0.1",
  METALLB_ML_LABELS: "component=speaker",
};

interface Ended {
  code: number;
  stdout: string;
  stderr: string;
}

beforeAll(async () => {
  dist = mkdtempSync(join(tmpdir(), "herald-dist-"));
  await run(process.execPath, [join(root, "scripts/build.ts"), "--out", join(dist, "herald")]);
  dist = join(dist, "herald");
});

afterAll(() => rmSync(resolve(dist, ".."), { recursive: true, force: true }));

async function start(
  program: string,
  args: string[],
  env: Record<string, string> = {},
): Promise<Ended> {
  try {
    const { stdout, stderr } = await run(process.execPath, [join(dist, program), ...args], {
      cwd: dist,
      env: { PATH: process.env["PATH"] ?? "", ...env },
      timeout: PATIENCE_MS,
    });
    return { code: 0, stdout, stderr };
  } catch (error) {
    const { code, stdout, stderr } = error as Ended;
    return { code, stdout, stderr };
  }
}

test("dist has Herald's programs and koffi's binary", async () => {
  expect(readdirSync(dist)).toEqual(
    expect.arrayContaining([
      "controller.mjs",
      "webhooks.mjs",
      "speaker.mjs",
      "packet-thread.mjs",
      "go-regexp.mjs",
      "helm-test.mjs",
      "certificate-program.mjs",
      `koffi-linux-${process.arch}`,
    ]),
  );
});

test("dist has the licenses of the packages in the plugin and in its page", () => {
  const files = readdirSync(join(dist, "licenses/plugin"), { recursive: true, encoding: "utf8" });
  expect(files).toContainEqual(expect.stringMatching(/^@kubernetes\/client-node-.*\/LICENSE/));
  expect(files).toContainEqual(expect.stringMatching(/^preact-.*\/LICENSE/));
});

test("the plugin's archive has those licenses, and that of Node.js", async () => {
  // A script that copies itself stands in for Node.js 26, which is a large download.
  const folder = resolve(dist, "../node");
  const node = join(folder, "bin/node");
  mkdirSync(join(folder, "bin"), { recursive: true });
  writeFileSync(join(folder, "LICENSE"), "");
  writeFileSync(node, '#!/bin/sh\n[ -e kubectl-herald ] || cp "$0" kubectl-herald', {
    mode: 0o755,
  });
  const useScript = `--import=data:text/javascript,process.execPath="${node}"`;

  await run(process.execPath, [useScript, join(root, "scripts/plugin.ts"), folder]);
  await run("sh", ["-c", "tar -xf kubectl-herald_*.tar.gz"], { cwd: folder });

  const filesIn = (path: string): Set<string> =>
    new Set(readdirSync(path, { recursive: true, encoding: "utf8" }));
  const expected = filesIn(join(dist, "licenses/plugin")).add("LICENSE.node");
  expect(filesIn(join(folder, "licenses"))).toEqual(expected);
});

for (const program of ["controller.mjs", "speaker.mjs"]) {
  test(`${program} --version prints the version`, async () => {
    const { code, stdout } = await start(program, ["--version"]);
    expect(code).toBe(0);
    expect(stdout).toContain(heraldVersion);
  });

  test(`${program} --help names MetalLB's flags`, async () => {
    const { code, stdout } = await start(program, ["--help"]);
    expect(code).toBe(0);
    for (const flag of [
      "port",
      "namespace",
      "pod-name",
      "log-level",
      "lb-class",
      "health-probe-port",
    ]) {
      expect(stdout).toContain(`--${flag}`);
    }
  });

  test(`${program} refuses an unknown flag by name`, async () => {
    const { code, stdout, stderr } = await start(program, ["--no-such-flag"]);
    expect(code).toBe(1);
    expect(stdout + stderr).toContain("no-such-flag");
  });

  test(`${program} refuses a bad value by flag`, async () => {
    const { code, stdout, stderr } = await start(program, ["--port=eighty"], {
      METALLB_NODE_NAME: "node1",
    });
    expect(code).toBe(1);
    expect(stdout + stderr).toMatch(/port.*eighty|eighty.*port/);
  });
}

test("kubectl-herald runs as a program of its own", async () => {
  expect((await run(join(dist, "kubectl-herald"), ["--version"])).stdout).toBe(
    `${heraldVersion}\n`,
  );
});

test.each(Object.keys(SPEAKER_ENVIRONMENT))(
  "speaker.mjs exits at once without %s",
  async (name) => {
    const env = { ...SPEAKER_ENVIRONMENT, [name]: "" };
    const { code, stdout, stderr } = await start("speaker.mjs", [], env);
    expect({ code, stdout }).toEqual({ code: 1, stdout: "" });
    expect(stderr).toContain(name);
  },
);

/** Runs a program without an API server until it logs the event, and returns all its output. */
async function outputUntil(
  event: string,
  program: string,
  args: string[],
  preload?: string,
): Promise<string> {
  const kubeconfig = join(dist, "../kubeconfig");
  writeFileSync(
    kubeconfig,
    JSON.stringify({
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "none", cluster: { server: "https://127.0.0.1:9" } }],
      contexts: [{ name: "none", context: { cluster: "none", user: "none" } }],
      users: [{ name: "none", user: {} }],
      "current-context": "none",
    }),
  );
  // The program runs in a new network namespace, so that no packet leaves the machine.
  const script = 'ip link set lo up && exec "$@" 2>&1';
  const isolated = ["--net", "sh", "-c", script, "sh", process.execPath];
  if (preload !== undefined) isolated.push(`--import=data:text/javascript,${encodeURI(preload)}`);
  const child = spawn("unshare", [...isolated, join(dist, program), ...args], {
    cwd: dist,
    env: {
      PATH: process.env["PATH"] ?? "",
      KUBECONFIG: kubeconfig,
      ...SPEAKER_ENVIRONMENT,
      METALLB_NAMESPACE: "metallb-system",
      NODE_DEBUG_NATIVE: "CODE_CACHE",
    },
    timeout: PATIENCE_MS,
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  let output = "";
  for await (const chunk of child.stdout) {
    output += String(chunk);
    if (output.includes(`"event":"${event}"`)) return output;
  }
  return assert.fail(`${program} didn't log ${event}:\n${output}`);
}

/**
 * A module to preload. Once the program listens for SIGUSR1, it sends that signal, and logs the
 * result. It keeps the program from ending before that.
 */
const SEND_SIGUSR1 = `
  import { url } from "node:inspector";
  process.exit = () => {};
  setInterval(() => {
    const handlers = process.listenerCount("SIGUSR1");
    if (handlers === 0) return;
    process.once("SIGUSR1", () =>
      console.log(JSON.stringify({ event: "signaled", handlers, debugger: url() !== undefined })),
    );
    process.kill(process.pid, "SIGUSR1");
  }, 50);`;

describe.skipIf(process.getuid?.() !== 0)("needs root: from an empty directory", () => {
  // A V8 flag that is set too early would make Node.js compile a hundred of its modules again.
  test.each([
    ["speaker.mjs", "interfaces"],
    ["controller.mjs", "running"],
  ])("%s starts with the bytecode that Node.js ships", async (program, event) => {
    const output = await outputUntil(event, program, ["--log-level=debug"]);
    const count = (word: string): number => output.split(`is ${word}`).length - 1;
    expect(count("accepted")).toBeGreaterThan(50);
    expect(count("rejected")).toBeLessThan(10);
  });

  test.each(["speaker", "controller", "webhooks", "certificate-program", "helm-test"])(
    "SIGUSR1 reaches a handler of %s.mjs, and opens no debugger",
    async (program) => {
      const output = await outputUntil("signaled", `${program}.mjs`, [], SEND_SIGUSR1);
      expect(output).toContain('{"event":"signaled","handlers":1,"debugger":false}');
    },
  );

  test("the packet thread finds the library for Go's regular expressions", async () => {
    const file = join(dist, "../excludel2.yaml");
    writeFileSync(file, 'announcedInterfacesToExclude: ["(?i)^LO$"]');
    const args = ["--log-level=debug", `--excludel2=${file}`];
    expect(await outputUntil("interfaces", "speaker.mjs", args)).toContain("excluded");
  });
});

test("the plugin says which version of Node.js it needs", async () => {
  const older =
    'data:text/javascript,Object.defineProperty(process, "versions", ' +
    '{ value: { ...process.versions, node: "20.19.0" } })';
  const { code, stderr } = await run(process.execPath, [
    "--import",
    older,
    join(dist, "kubectl-herald"),
    "status",
  ]).then(
    () => assert.fail("it ran"),
    (error: unknown) => error as Ended,
  );
  expect(code).toBe(2);
  expect(stderr).toMatch(
    new RegExp(
      String.raw`^kubectl herald needs Node\.js 22\.19 or later, but this is \S+ ` +
        String.raw`Install a newer version from nodejs\.org\.\n$`,
    ),
  );
});
