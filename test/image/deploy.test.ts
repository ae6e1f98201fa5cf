/**
 * `make deploy` and `make publish` on a machine that has only Docker, kubectl, Helm, and the
 * programs of every Unix. The first three are fakes here. test/kind/quick-start.test.ts and
 * image.test.ts run both commands with a real cluster, a real registry, and Podman.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { CHECKOUT } from "../../lab/programs.ts";

const UNIX = "bash cat cp dirname gzip make mkdir mktemp mv rm sed sort tail tar".split(" ");
const DIGEST = `sha256:${"1".repeat(64)}`;

/** What each fake program prints, as branches of a shell's `case` over its arguments. */
const FAKES = {
  // The digests are where the real one prints them: `pushList` in docker/cli's manifest/push.go,
  // and `pushTag` in moby's distribution/push_v2.go.
  docker: `
    "build --platform"*) echo "$REPLACEMENT" >"$0.built" ;;
    push*) echo "dev: digest: sha256:22 size: 1" ;;
    "manifest push"*) printf 'Pushed ref\\n${DIGEST}\\n' ;;
    "info --format"*) echo " nas:5000 " ;;`,
  kubectl: `
    "config current-context") echo home ;;
    *"config view"*) echo https://192.0.2.1:6443$(cat "\${0%/*}/docker.built" 2>/dev/null) ;;
    *"get nodes"*) printf '%s\\n' $NODES ;;`,
  helm: `*) echo "helm reaches \${HELM_KUBEAPISERVER:-the context}" >&2 ;;`,
};

interface Result {
  readonly status: number | null;
  readonly said: string;
  /** The command lines that the fakes got. */
  readonly calls: string;
}

/**
 * Runs `make` with fake docker, kubectl, and helm.
 *
 * @param env `NODES` lists the nodes' architectures. Each call of a fake that contains `FAILING`
 *   fails. `REPLACEMENT` is appended to the server's address from the build on.
 */
function make(args: string, env: Readonly<Record<string, string>> = {}): Result {
  const bin = mkdtempSync(join(tmpdir(), "herald-deploy-test-"));
  onTestFinished(() => rmSync(bin, { recursive: true }));
  const log = join(bin, "calls");
  writeFileSync(log, "");
  for (const program of UNIX) {
    symlinkSync(execFileSync("which", [program], { encoding: "utf8" }).trim(), join(bin, program));
  }
  for (const [program, branches] of Object.entries(FAKES)) {
    const script = `#!/bin/sh
      echo "${program} $*" >>${log}
      case "$*" in *"$FAILING"*) exit 1 ;; ${branches} esac`;
    writeFileSync(join(bin, program), script, { mode: 0o755 });
  }
  const { status, stdout, stderr } = spawnSync(join(bin, "make"), args.split(" "), {
    cwd: CHECKOUT,
    env: { PATH: bin, NODES: "amd64", FAILING: "nothing fails", ...env },
    encoding: "utf8",
  });
  return { status, said: stdout + stderr, calls: readFileSync(log, "utf8") };
}

test.each([
  { nodes: "arm64 arm64", built: ["linux/arm64"] },
  { nodes: "arm64 amd64 arm64", built: ["linux/amd64", "linux/arm64"] },
  { nodes: "arm arm64", built: ["linux/arm64"] },
])("deploy builds for the nodes $nodes, and installs the digest", ({ nodes, built }) => {
  const { status, said, calls } = make("deploy REGISTRY=example.org/me VALUES=mine.yaml", {
    NODES: nodes,
  });
  expect(status, said).toBe(0);
  expect(said).toContain('the cluster "home" at https://192.0.2.1:6443');
  expect(calls.match(/(?<=--platform )\S+/g)).toEqual(built);
  expect(calls).toMatch(/^docker manifest create .*herald-image@sha256:22$/m);
  const installation = calls.trim().split("\n").at(-1);
  expect(installation).toContain("--kube-context home");
  expect(installation).toContain("--values mine.yaml");
  expect(installation, "the release keeps its addresses").not.toContain("layer2Addresses");
  expect(installation).toContain(`image.digest=${DIGEST}`);
});

test("deploy passes the addresses to Helm's check, and to the installation", () => {
  const addresses = "192.0.2.1-192.0.2.9,2001:db8::/120";
  const { status, said, calls } = make(`deploy REGISTRY=example.org/me ADDRESSES=${addresses}`);
  expect(status, said).toBe(0);
  const withValue = expect.stringContaining(`--set layer2Addresses={${addresses}} `);
  expect(calls.match(/^helm .*/gm)).toEqual([withValue, withValue]);
});

test.each([
  { step: "Helm's check", FAILING: "--dry-run", advice: "Nothing was changed" },
  { step: "the push", FAILING: "push example.org", advice: "docker login example.org" },
  { step: "the push of the list", FAILING: "manifest push", advice: "docker login example.org" },
  { step: "the container tool", FAILING: "info", advice: "Start it" },
  { step: "Docker's BuildKit", FAILING: "build --help", advice: "buildx is missing" },
])("deploy changes nothing in the cluster if $step fails", ({ FAILING, advice }) => {
  const { status, said, calls } = make("deploy REGISTRY=example.org/me", { FAILING });
  expect(status).not.toBe(0);
  expect(said).toContain(advice);
  expect(calls).not.toMatch(/create namespace|^helm (?!.*--dry-run)/m);
});

test("deploy changes nothing if the context gets another server during the build", () => {
  const { status, said, calls } = make("deploy REGISTRY=example.org/me", { REPLACEMENT: "/other" });
  expect(status).not.toBe(0);
  expect(said).toContain("changed during the build");
  expect(calls).not.toMatch(/create namespace|^helm (?!.*--dry-run)/m);
});

test("deploy ignores Helm's own server, and expands a tilde that the shell has left", () => {
  const { status, said, calls } = make("deploy REGISTRY=example.org/me VALUES=~/mine.yaml", {
    HELM_KUBEAPISERVER: "production",
    HOME: "/home/me",
  });
  expect(status, said).toBe(0);
  expect(said.match(/(?<=helm reaches ).*/g)).toEqual(["the context", "the context"]);
  expect(calls).toContain("--values /home/me/mine.yaml");
});

test("deploy builds nothing for a cluster with only 32-bit nodes", () => {
  const { status, said, calls } = make("deploy REGISTRY=example.org/me", { NODES: "arm" });
  expect(status).not.toBe(0);
  expect(said).toContain("no image for your arm nodes");
  expect(calls).not.toMatch(/--platform|^helm/m);
});

test.each([
  { registry: "localhost:5000", insecure: ["create", "push"] },
  { registry: "nas:5000/me", insecure: ["create", "push"] },
  { registry: "nas/me", insecure: null },
])("deploy skips HTTPS for $registry only if Docker does", ({ registry, insecure }) => {
  const { status, said, calls } = make(`deploy REGISTRY=${registry}`);
  expect(status, said).toBe(0);
  expect(calls.match(/\w+(?= --insecure)/g)).toEqual(insecure);
});

test.each(["deploy", "publish REGISTRY=https://example.org"])(
  "make %s shows an example",
  (args) => {
    const { status, said, calls } = make(args);
    expect({ status, calls }).toEqual({ status: 2, calls: "" });
    expect(said).toContain("REGISTRY=ghcr.io/your-name");
  },
);

test("publish pushes the image before the two charts", () => {
  const { status, said, calls } = make("publish REGISTRY=example.org/me");
  expect(status, said).toBe(0);
  expect(calls.match(/^(docker manifest|helm) push .*/gm)).toEqual([
    expect.stringContaining(" example.org/me/herald-image:"),
    expect.stringMatching("/herald-.*tgz oci://example.org/me$"),
    expect.stringMatching("/metallb-.*tgz oci://example.org/me/compat$"),
  ]);
});
