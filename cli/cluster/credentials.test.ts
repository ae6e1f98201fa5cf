import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, relative } from "node:path";
import { afterAll, afterEach, expect, test, vi } from "vitest";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { loadUserKubeConfig } from "./credentials.ts";

const contexts = [{ name: "default", context: { cluster: "c", user: "u" } }];
const clusters = [{ name: "c", cluster: { server: "http://127.0.0.1:1" } }];
const users = [{ name: "u", user: {} }];
const FILES = {
  staging: { "current-context": "default", contexts, clusters, users },
  production: { "current-context": "default", contexts, clusters, users },
  anonymous: { "current-context": "default", contexts, clusters },
  current: { "current-context": "default" },
  clusters: { clusters },
  users: { users },
};
const TOOLS = {
  clock: new FakeClock(),
  kubectl: async () => "",
  progress() {},
  hasTerminal: false,
  isWindows: false,
};

const directory = mkdtempSync(join(tmpdir(), "herald-credentials-"));
for (const [name, content] of Object.entries(FILES)) {
  writeFileSync(join(directory, name), JSON.stringify(content));
}

afterEach(() => void vi.unstubAllEnvs());
afterAll(() => rmSync(directory, { recursive: true }));

test.each([
  [["staging", "production"], "staging"],
  [["missing", "current", "production"], "production"],
  [["anonymous"], "anonymous"],
  [["clusters", "staging"], undefined],
  [["anonymous", "users"], undefined],
])("with KUBECONFIG=%j, another terminal needs the file %s", async (names, needed) => {
  const paths = names.map((name) => relative(".", join(directory, name)));
  vi.stubEnv("KUBECONFIG", paths.join(delimiter));
  const { exactFlags } = await loadUserKubeConfig({}, TOOLS);
  expect(exactFlags).toEqual({ kubeconfig: needed && join(directory, needed), context: "default" });
});
