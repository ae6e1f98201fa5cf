/**
 * `scripts/setup` gets Kubernetes and helm from a server on loopback that fakes their publishers. A
 * script fakes micromamba.
 */
import { execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ARCHITECTURE, kubernetesVersion } from "../lab/programs.ts";

/** Runs a test only on Linux, because most parts of the setup refuse to run elsewhere. */
const onLinux = test.skipIf(process.platform !== "linux");

const PROGRAMS = ["kube-apiserver", "kube-controller-manager", "kube-proxy", "kubectl"];

/** Installs programs that say "from conda-forge". */
const MICROMAMBA = `#!/bin/bash
while [[ $1 != --prefix ]]; do shift; done
mkdir -p "$2/bin"
for program in ${PROGRAMS.join(" ")} helm; do echo from conda-forge >"$2/bin/$program"; done
`;

/**
 * With stale lists, a simulated installation succeeds, but the download fails. The plan has the
 * lines of apt 2.6 and 3.0 for a dependency, two new packages, and two that are installed.
 */
const STALE_APT_GET = `#!/bin/bash
case " $* " in
  *" update "*) touch updated ;;
  *" -s "*) echo "frr is already the newest version (8.4.4).
Inst containerd (1.6.20 Debian:12/stable [amd64])
Inst bird2 (2.0.12 Debian:12/stable [amd64])
Inst docker.io (20.10.24 Debian:12/stable [amd64])
Inst podman [4.3.0] (4.3.1 Debian:12/stable [amd64])" ;;
  *) [[ -e updated ]] && echo installed ;;
esac
`;

const DPKG_QUERY = `#!/bin/bash
case $2 in
  bird2) printf '%s\\n' /lib/systemd/system/bird{,@}.service /usr/share/doc/example.service ;;
  docker.io) printf '%s\\n' /usr/lib/systemd/system{,/docker.service,/docker.socket} ;;
  *) echo "/lib/systemd/system/$2.service" ;;
esac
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
  fake("micromamba", MICROMAMBA);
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

onLinux("programs are downloaded and are executable", async () => {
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
  expect(await setup("kubernetes", "helm")).toEqual({ code: 0, said: "" });
  expect(requests.length, "requests when all is there").toBe(before);
});

onLinux("a program with a wrong checksum is deleted, and all come from conda-forge", async () => {
  answer = (response, content) =>
    response.end(content.toString().replace("published kube-proxy", "something else"));
  const { code, said } = await setup("kubernetes");
  expect(logOfKubernetes()).toContain("kube-proxy: FAILED");
  expect(said).toContain("differs from its publisher's checksum and was deleted");
  expect(code).toBe(0);
  expect(PROGRAMS.map(installed)).toEqual(PROGRAMS.map(() => "from conda-forge\n"));
});

onLinux("a download that breaks off once is tried again", async () => {
  let broken = 0;
  answer = (response, content) => {
    if (broken++ > 0) return response.end(content);
    response.writeHead(200, { "content-length": content.length });
    return response.write(content.subarray(0, 5), () => response.destroy());
  };
  expect(await setup("kubernetes")).toMatchObject({ code: 0 });
  expect(PROGRAMS.map(installed)).toEqual(PROGRAMS.map((name) => `published ${name}`));
});

onLinux("offline, all programs come from conda-forge, with one line for each step", async () => {
  await new Promise((closed) => publisher.close(closed));
  const { code, said } = await setup("kubernetes", "helm");
  expect(said).toMatch(/^setup: installing kubernetes-\S+\nsetup: installing helm-\S+\n$/);
  expect(logOfKubernetes()).toContain(`port ${port}`);
  expect(code).toBe(0);
  expect([...PROGRAMS, "helm"].map(installed)).toEqual(
    [...PROGRAMS, "helm"].map(() => "from conda-forge\n"),
  );
});

onLinux("a step that fails shows the end of its log, and installs nothing", async () => {
  await new Promise((closed) => publisher.close(closed));
  fake("micromamba", "#!/bin/bash\nseq --format='line %g.' 100; exit 1");
  const { code, said } = await setup("kubernetes", "helm");
  expect(code).toBe(1);
  expect(said).toContain(`This is the end of ${join(folder, "cache/logs")}`);
  expect(said).toContain("line 100.");
  expect(said).not.toContain("line 1.");
  expect(said).not.toContain("helm");
  expect(logOfKubernetes()).toContain("line 1.");
});

onLinux("a requirement of the last part is checked before the first part begins", async () => {
  fake("id", "#!/bin/sh\necho 1000");
  fake("unshare", "#!/bin/sh\necho 'Operation not permitted' >&2; exit 1");
  const { code, said } = await setup("helm", "playground");
  expect(said).toContain('sudo env "PATH=$PATH" npm start');
  expect({ code, requests }).toEqual({ code: 2, requests: [] });
});

onLinux("Debian's packages are installed despite stale lists, and don't start at boot", () => {
  fake("apt-get", STALE_APT_GET);
  fake("dpkg-query", DPKG_QUERY);
  fake("systemctl", '#!/bin/sh\necho "$2 $3"');
  // The whole setup would need root, and would change this machine's policy-rc.d.
  const script = `source "$0"
    PATH=$PWD/bin:$PATH policy=policy-rc.d debian_needs=(a:bird2 b:docker.io c:frr d:podman)
    have() { [[ $1 == systemctl ]]; }
    install_debian`;
  const argv = ["-ec", script, resolve(import.meta.dirname, "setup.d/packages.sh")];
  expect(execFileSync("bash", argv, { cwd: folder, encoding: "utf8" })).toBe(
    "installed\ndisable bird.service\ndisable docker.service\ndisable docker.socket\n",
  );
});

onLinux("without root, the advice for missing packages is sudo, and not apt-get", async () => {
  fake("id", "#!/bin/sh\necho 1000");
  fake("apt-get", "");
  fake("python3", "#!/bin/sh\nexit 1");
  const { code, said } = await setup("site");
  expect(said).toMatch(/needs root: python3-venv\. Run the same command with sudo\.\n$/);
  expect(code).toBe(2);
});

test("macOS gets its own helm, and needs Linux only for the lab", async () => {
  fake("uname", '#!/bin/sh\nif [ "$1" = -s ]; then echo Darwin; else echo arm64; fi');
  expect(await setup("image", "helm")).toMatchObject({ code: 0 });
  expect(installed("helm")).toBe("published helm");
  expect(requests.at(-1)).toMatch(/-darwin-arm64\.tar\.gz$/);
  const { code, said } = await setup("playground");
  expect({ code, said }).toEqual({ code: 2, said: expect.stringContaining("needs Linux") });
});

/** Puts a script in front of the machine's program. */
function fake(program: string, script: string): void {
  writeFileSync(join(folder, "bin", program), script, { mode: 0o755 });
}

function logOfKubernetes(): string {
  return readFileSync(join(folder, `cache/logs/kubernetes-${kubernetesVersion()}.log`), "utf8");
}

/** A program, or helm's archive, as the address names it. */
function published(url: string): Buffer {
  if (!url.endsWith(".tar.gz")) return Buffer.from(`published ${basename(url)}`);
  const inner = /\w+-\w+(?=\.tar\.gz$)/.exec(url)?.[0] ?? "";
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
