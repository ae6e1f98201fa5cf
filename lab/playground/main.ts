/**
 * `npm start`: a playground on the lab. This process stays on your machine, and owns two ports and
 * one directory there. Everything else runs below `inside.ts`, in new namespaces, and ends with it.
 *
 * Usage: `node main.ts [--keep | --no-keep]`
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { constants } from "node:os";
import { delimiter, join } from "node:path";
import { parseArgs } from "node:util";
import { ignoreDebugSignal } from "../../lib/runtime/process.ts";
import { NODE, cacheFolder, searchPath } from "../programs.ts";
import { PORTS } from "./ports.ts";

const { values } = parseArgs({
  options: { keep: { type: "boolean", default: process.stdout.isTTY === true } },
  allowNegative: true,
});

const isRoot = process.getuid?.() === 0;

ignoreDebugSignal();
mkdirSync(cacheFolder(), { recursive: true });
const folder = mkdtempSync(join(cacheFolder(), "playground-"));
try {
  const child = startChild();
  writeEnterScript(child);
  process.exitCode = await supervise(child);
} finally {
  rmSync(folder, { recursive: true, force: true });
}

/**
 * Starts `inside.ts` in new namespaces, as process 1 of its PID namespace. When it ends, the kernel
 * ends all other processes there, and removes their networks and their /run.
 */
function startChild(): ChildProcess {
  const asRoot = isRoot ? [] : ["--user", "--map-root-user"];
  const namespaces = ["--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const withOwnRun = ["sh", "-c", 'mount -t tmpfs run /run && exec "$@"', "-"];
  const argv = [NODE, join(import.meta.dirname, "inside.ts"), folder, values.keep ? "keep" : "end"];
  return spawn("unshare", [...asRoot, ...namespaces, ...withOwnRun, ...argv], {
    // Ctrl+C reaches only this process.
    detached: true,
    stdio: ["ignore", "inherit", "inherit", "ipc"],
    env: {
      ...withoutProxies(process.env),
      // scripts/setup unpacks the programs that the machine lacks into `tools/bin`.
      PATH: [searchPath(), join(cacheFolder(), "tools/bin")].join(delimiter),
      XDG_STATE_HOME: "/run",
      TMPDIR: "/run",
      KUBECACHEDIR: "/run/kubectl",
      HERALD_DIST: join(folder, "dist"),
    },
  });
}

/** Writes `enter`, which runs a command where the lab's network namespaces are visible. */
function writeEnterScript({ pid }: ChildProcess): void {
  const user = isRoot ? "" : "--user --preserve-credentials ";
  const script = `#!/bin/sh\nexec nsenter --target ${pid} ${user}--mount --wd=. "$@"\n`;
  writeFileSync(join(folder, "enter"), script, { mode: 0o755 });
}

/** Removes variables such as `https_proxy`, because the lab can't reach a proxy, and needs none. */
function withoutProxies(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !/_proxy$/i.test(name)));
}

/**
 * Tells the child to end on a signal, and sends it the ports when it asks. Returns its exit code,
 * when all processes in its namespace have ended.
 */
async function supervise(child: ChildProcess): Promise<number> {
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(signal, () => {
      if (child.connected) child.disconnect();
    });
  }
  child.once("message", () => void sendPorts(child));
  const [code] = (await once(child, "exit")) as [number | null];
  return code ?? 128 + constants.signals.SIGKILL;
}

/**
 * Opens listening sockets on the user's machine, and passes them to the child. A socket stays in
 * the network namespace where it was opened, whichever process uses it.
 */
async function sendPorts(child: ChildProcess): Promise<void> {
  for (const name of PORTS) {
    const server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    child.send(name, server, () => server.close());
  }
}
