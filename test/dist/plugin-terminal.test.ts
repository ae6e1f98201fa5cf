/** The built plugin in a real terminal and in pipes: logins, signals, and write errors. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type http from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { afterAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { resource, snapshotWith } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { SNAPSHOT_SOURCES } from "../../lib/diagnosis/cluster/snapshot.ts";
import { issueCertificate } from "../../lib/server/certificates.ts";
import { buildPlugin } from "../../scripts/build-plugin.ts";

const SNAPSHOT = snapshotWith({
  configurationStates: [resource("controller", {}, { result: "Valid" })],
});
const PIN = "metallb.io/preferred-node";

const directory = mkdtempSync(join(tmpdir(), "herald-plugin-terminal-"));
const [{ certificatePem: cert, privateKeyPem: key }] = await Promise.all([
  issueCertificate({ names: ["127.0.0.1"] }),
  buildPlugin(join(directory, "herald")),
]);
const server = https.createServer({ cert, key }, serve).listen(0, "127.0.0.1");
await once(server, "listening");

/** The values that the plugin has given the annotation. No speaker takes the VIP over. */
let pins: unknown[] = [];
let tokens = new Set<unknown>();
/** Whether the next patch gets a 429. */
let throttlesPatch = false;

beforeEach(() => {
  pins = [];
  tokens = new Set();
});

afterAll(() => {
  server.close();
  rmSync(directory, { recursive: true, force: true });
});

// The options of `script` and /dev/full are those of Linux.
describe.runIf(process.platform === "linux")("the plugin", () => {
  test("shows a login's question without a spinner, and passes the answer on", async () => {
    // The first token has expired, so that the second login happens while the spinner runs.
    const login = `[ -e asked ] && year=2999 || year=2000; touch asked
      printf 'Code for %s: ' $year >&2; read code
      echo "{status: {token: $code, expirationTimestamp: '$year-01-01T00:00:00Z'}}"`;
    const user = { exec: { command: "sh", args: ["-c", login] } };
    const terminal = inTerminal("services", user);
    await expect.poll(terminal.output).toMatch(/Code for 2000: $/);
    terminal.type("first\n");
    await expect.poll(terminal.output).toMatch(/Reading the cluster.*Code for 2999: $/s);
    terminal.type("second\n");
    expect(await terminal.exitCode).toBe(0);
    // The spinner hides the cursor, and shows it again when it stops.
    expect(terminal.output()).toMatch(/\[\?25h\S*Code for 2999: second\s+\S*NAME/);
    expect(tokens).toEqual(new Set(["Bearer second"]));
  });

  test.each([
    ["Ctrl+C", "\u0003", 130, "^C"],
    ["Ctrl+D", "\u0004", 2, "Nothing was changed."],
    ["Enter", "\n", 1, "Nothing was changed."],
  ])("changes nothing after %s at a prompt", async (_name, keys, code, message) => {
    const terminal = inTerminal("move web node2");
    await expect.poll(terminal.output).toContain("[y/N]");
    terminal.type(keys);
    expect(await terminal.exitCode).toBe(code);
    expect(terminal.output().split("[y/N]")[1]?.trim()).toBe(message);
    expect(pins).toEqual([]);
  });

  test("removes the pin if its terminal closes during a move", async () => {
    const terminal = inTerminal("move web node2");
    await expect.poll(terminal.output).toContain("[y/N]");
    terminal.type("y\n");
    await expect.poll(() => pins).toEqual(["node2"]);
    terminal.kill("SIGKILL");
    await expect.poll(() => pins).toEqual(["node2", null]);
  });

  test("undoes a move although nobody reads standard error, and a request gets a 429", async () => {
    const shell = start(["sh", "-c", `exec ${HERALD} move web node2 --yes`]);
    shell.stderr.destroy();
    await expect.poll(() => pins).toEqual(["node2"]);
    throttlesPatch = true;
    shell.kill("SIGTERM");
    expect([await shell.exitCode, pins]).toEqual([2, ["node2", null]]);
  });

  test("ends silently if nobody reads standard output", async () => {
    const shell = start(["sh", "-c", `exec ${HERALD} services --watch`]);
    shell.stdout.destroy();
    expect([await shell.exitCode, shell.output()]).toEqual([141, ""]);
  });

  test("says so if the disk is full", async () => {
    const shell = start(["sh", "-c", `exec ${HERALD} status >/dev/full`]);
    expect(await shell.exitCode).toBe(2);
    expect(shell.output()).toMatch(/^Can't write the output: ENOSPC.*\n$/);
  });
});

const HERALD = '"$NODE" herald';

/** A running program. `output` has what it has written to standard output and standard error. */
interface Program {
  readonly stdout: NodeJS.ReadableStream & { destroy(): void };
  readonly stderr: Program["stdout"];
  readonly exitCode: Promise<unknown>;
  readonly output: () => string;
  readonly type: (keys: string) => void;
  readonly kill: (signal: NodeJS.Signals) => void;
}

function inTerminal(words: string, user?: object): Program {
  const command = `stty cols 200; exec ${HERALD} ${words}`;
  return start(["script", "--quiet", "--return", "--command", command, "/dev/null"], user);
}

function start([program = "", ...args]: string[], user: object = { token: "token" }): Program {
  const { port } = server.address() as AddressInfo;
  const cluster = { server: `https://127.0.0.1:${port}`, "certificate-authority-data": btoa(cert) };
  const kubeconfig = {
    "current-context": "test",
    contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
    clusters: [{ name: "test", cluster }],
    users: [{ name: "test", user }],
  };
  writeFileSync(join(directory, "config"), JSON.stringify(kubeconfig));
  const { PATH } = process.env;
  const env = { PATH, NODE: process.execPath, KUBECONFIG: "config", TERM: "xterm", NO_COLOR: "1" };
  const child = spawn(program, args, { cwd: directory, env });
  onTestFinished(() => void child.kill("SIGKILL"));
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (data) => (output += data));
  return {
    stdout: child.stdout,
    stderr: child.stderr,
    exitCode: once(child, "close").then(([code]) => code),
    output: () => output,
    type: (keys) => void child.stdin.write(keys),
    kill: (signal) => void child.kill(signal),
  };
}

/** Serves the lists of the snapshot, and records each patch. */
async function serve(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
  tokens.add(request.headers.authorization);
  if (request.method === "PATCH" && throttlesPatch) {
    throttlesPatch = false;
    response.writeHead(429, { "retry-after": "1" }).end();
    return;
  }
  if (request.method === "PATCH") {
    const patch = (await json(request)) as { metadata: { annotations: Record<string, unknown> } };
    pins.push(patch.metadata.annotations[PIN]);
  }
  const plural = request.url?.split("?")[0]?.split("/").at(-1);
  const [name] =
    Object.entries(SNAPSHOT_SOURCES).find(([, { type }]) => type.plural === plural) ?? [];
  response.end(JSON.stringify({ items: Reflect.get(SNAPSHOT, name ?? "") }));
}
