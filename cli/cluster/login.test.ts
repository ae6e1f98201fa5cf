import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import type { UserEntry } from "./kubeconfig.ts";
import { execLogin, type Login } from "./login.ts";

/** A login that ends when the user has created the file. */
const WAITS = `until [ -e "$0" ]; do sleep 0.05; done; echo '{status: {token: late}}'`;

let clock: FakeClock;
let file: string;

beforeEach(() => {
  clock = new FakeClock();
  file = join(mkdtempSync(join(tmpdir(), "herald-login-")), "file");
});

afterEach(() => rmSync(join(file, ".."), { recursive: true }));

/** A login that runs this shell script, in which $0 is the path of a file that doesn't exist. */
function loginBy(
  script: string,
  hasTerminal: boolean,
  { command = "sh", isWindows = false } = {},
): Login {
  const exec = {
    apiVersion: "client.authentication.k8s.io/v1",
    command,
    args: ["-c", script, file],
    env: [],
    installHint: "",
    provideClusterInfo: false,
    interactiveMode: "Never",
  };
  return execLogin(
    { exec, user: { name: "alice" } as UserEntry, clusterInfo: () => ({}) },
    { clock, hasTerminal, isWindows, progress: () => {}, kubectl: async () => "" },
  );
}

test("in a terminal, a login can take any time", async () => {
  const identity = loginBy(WAITS, true).identity();
  await clock.advance(3_600_000);
  writeFileSync(file, "");
  expect(await identity).toEqual({ token: "late" });
});

test("without a terminal, a login that never ends is an error", async () => {
  const failure = loginBy(WAITS, false).identity().catch(String);
  await clock.advance(180_000);
  expect(await failure).toContain("it took over 180 s");
});

test("a login that has failed twice runs again only after a minute", async () => {
  const { identity: logIn } = loginBy('printf run >>"$0"; exit 1', false);
  for (let calls = 0; calls < 3; calls++) await expect(logIn()).rejects.toThrow("exit code 1");
  expect(readFileSync(file, "utf8")).toBe("runrun");
  await clock.advance(60_000);
  await expect(logIn()).rejects.toThrow("exit code 1");
  expect(readFileSync(file, "utf8")).toBe("runrunrun");
});

test("a refused token is replaced at once, and then after growing pauses", async () => {
  const login = loginBy(`printf x >>"$0"; echo "{status: {token: $(cat "$0")}}"`, false);
  const loginsAfterRefusal = async (waitMs: number): Promise<number | undefined> => {
    await clock.advance(waitMs);
    login.refused();
    login.refused();
    return (await login.identity()).token?.length;
  };
  await login.identity();
  const logins = [];
  for (const waitMs of [0, 0, 1_000, 2_000, 1_000, 3_600_000, 0, 1_000]) {
    logins.push(await loginsAfterRefusal(waitMs));
  }
  expect(logins).toEqual([2, 2, 3, 3, 4, 5, 5, 6]);
});

test.each([true, false])("only Windows gets the advice for a batch file: %s", async (isWindows) => {
  const message = await loginBy("", false, { command: "missing-login", isWindows })
    .identity()
    .catch(String);
  expect(message).toMatch(isWindows ? /start it with 'cmd \/c'/ : /'kubectl get nodes'\.$/);
});
