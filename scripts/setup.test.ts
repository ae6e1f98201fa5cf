/**
 * `scripts/setup` gets Kubernetes and helm from a server on loopback that fakes their publishers. A
 * script fakes micromamba.
 */
import { execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ARCHITECTURE, kubernetesVersion } from "../test/lab/programs.ts";

const PROGRAMS = ["kube-apiserver", "kube-controller-manager", "kube-proxy", "kubectl"];

/** Installs programs that say "from conda-forge". */
const MICROMAMBA = `#!/bin/bash
while [[ $1 != --prefix ]]; do shift; done
mkdir -p "$2/bin"
for program in ${PROGRAMS.join(" ")} helm; do echo from conda-forge >"$2/bin/$program"; done
`;

let folder: string;
let publisher: Server;
let port: number;
let requests: string[];
/** What the publisher does with a request for a program; by default it sends the program. */
let answer: (response: ServerResponse, content: Buffer) => void;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "herald-setup-"));
  mkdirSync(join(folder, "bin"));
  writeFileSync(join(folder, "bin/micromamba"), MICROMAMBA);
  chmodSync(join(folder, "bin/micromamba"), 0o755);
  requests = [];
  answer = (response, content) => response.end(content);
  publisher = createServer(({ url = "" }, response) => {
    requests.push(url);
    const content = published(url.replace(/\.sha256$/, ""));
    if (url.endsWith(".sha256")) response.end(createHash("sha256").update(content).digest("hex"));
    else answer(response, content);
  });
  await new Promise<void>((listening) => publisher.listen(0, "127.0.0.1", listening));
  ({ port } = publisher.address() as AddressInfo);
});

afterEach(async () => {
  publisher.closeAllConnections();
  if (publisher.listening) await new Promise((closed) => publisher.close(closed));
  rmSync(folder, { recursive: true, force: true });
});

test("programs are downloaded and are executable", async () => {
  expect(await setup("kubernetes", "helm")).toMatchObject({ code: 0 });
  expect(PROGRAMS.map(installed)).toEqual(PROGRAMS.map((name) => `published ${name}`));
  expect(
    execFileSync("find", [join(folder, "cache/bin"), "-name", "helm", "-perm", "755"], {
      encoding: "utf8",
    }),
  ).toMatch(/\/bin\/helm-v3[^/]+\/helm\n$/);
  expect(requests).toContain(
    `/dl.k8s.io/release/${kubernetesVersion()}/bin/linux/${ARCHITECTURE}/kubectl.sha256`,
  );
  const before = requests.length;
  expect(await setup("kubernetes", "helm")).toMatchObject({ code: 0 });
  expect(requests.length, "requests when all is there").toBe(before);
});

test("a program with a wrong checksum is deleted, and all come from conda-forge", async () => {
  answer = (response, content) =>
    response.end(content.toString().replace("published kube-proxy", "something else"));
  const { code, said } = await setup("kubernetes");
  expect(said).toContain("kube-proxy: FAILED");
  expect(said).toContain("differs from its publisher's checksum and was deleted");
  expect(code).toBe(0);
  expect(PROGRAMS.map(installed)).toEqual(PROGRAMS.map(() => "from conda-forge\n"));
});

test("a download that breaks off once is tried again", async () => {
  let broken = 0;
  answer = (response, content) => {
    if (broken++ > 0) return response.end(content);
    response.writeHead(200, { "content-length": content.length });
    return response.write(content.subarray(0, 5), () => response.destroy());
  };
  expect(await setup("kubernetes")).toMatchObject({ code: 0 });
  expect(PROGRAMS.map(installed)).toEqual(PROGRAMS.map((name) => `published ${name}`));
});

test("offline, all programs come from conda-forge, and no other source is tried", async () => {
  await new Promise((closed) => publisher.close(closed));
  const { code, said } = await setup("kubernetes", "helm");
  expect(said).toContain(`port ${port}`);
  expect(said.match(/can't be reached/g)).toHaveLength(1);
  expect(code).toBe(0);
  expect([...PROGRAMS, "helm"].map(installed)).toEqual(
    [...PROGRAMS, "helm"].map(() => "from conda-forge\n"),
  );
});

/** A program, or helm's archive, as the address names it. */
function published(url: string): Buffer {
  if (!url.endsWith(".tar.gz")) return Buffer.from(`published ${basename(url)}`);
  const inner = `linux-${ARCHITECTURE}`;
  if (!existsSync(join(folder, "helm.tar.gz"))) {
    mkdirSync(join(folder, inner));
    writeFileSync(join(folder, inner, "helm"), "published helm");
    execFileSync("tar", ["-czf", "helm.tar.gz", inner], { cwd: folder });
  }
  return readFileSync(join(folder, "helm.tar.gz"));
}

function installed(name: string): string {
  const [path = ""] = execFileSync(
    "find",
    [join(folder, "cache/bin"), "-name", name, "-type", "f"],
    { encoding: "utf8" },
  ).split("\n");
  return readFileSync(path, "utf8");
}

function setup(
  ...parts: string[]
): Promise<{ readonly code: number | null; readonly said: string }> {
  const env = {
    PATH: `${join(folder, "bin")}:${process.env["PATH"] ?? ""}`,
    HERALD_CACHE: join(folder, "cache"),
    HERALD_DOWNLOADS: `http://127.0.0.1:${port}`,
  };
  const child = spawn(resolve(import.meta.dirname, "setup"), parts, {
    env,
    stdio: ["ignore", "ignore", "pipe"],
  });
  let said = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (said += text));
  return new Promise((done) => child.on("close", (code) => done({ code, said })));
}
