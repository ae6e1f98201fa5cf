/**
 * `scripts/publish.ts` fills a real registry, and a cluster that has nothing of Herald yet installs
 * it from there.
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, test } from "vitest";
import { nsenterArgv } from "../../lab/cluster/processes.ts";
import { eventually } from "../../lab/eventually.ts";
import { CLIENT } from "../../lab/lab.ts";
import { expectAddress, WITHIN } from "../../lab/observers/observe.ts";
import { ARCHITECTURE, CHECKOUT, NODE } from "../../lab/programs.ts";
import { advertisement, pool } from "../../lab/resources.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { issueCertificate } from "../../lib/server/certificates.ts";
import { app } from "../lab/walkthrough/manifests.ts";
import { describeOnKind } from "./describe-on-kind.ts";
import type { KindLab } from "./kind-lab.ts";
import { heraldImage } from "./release.ts";

/** The lab's client runs the registry. */
const ADDRESS = "172.20.0.100";
const HOST = `${ADDRESS}:5000`;
const REGISTRY = `${HOST}/bare-metal`;

describeOnKind("Herald from a registry", { name: "registry", herald: false }, (lab) => {
  const folder = mkdtempSync(join(tmpdir(), "herald-registry-"));
  let registry: ChildProcess | undefined;
  beforeAll(async () => {
    // The commands of the lab are Go programs, and these trust the CAs in this file.
    process.env["SSL_CERT_FILE"] = join(folder, "tls.crt");
    registry = await startRegistry(lab, folder);
    const trust =
      'echo "$0" >/usr/local/share/ca-certificates/registry.crt && ' +
      "update-ca-certificates && systemctl restart containerd";
    for (const node of lab.nodes) {
      await lab.onNode(node, ["sh", "-c", trust, readFileSync(join(folder, "tls.crt"), "utf8")]);
    }
  });
  afterAll(async () => {
    const ended = new Promise((done) => registry?.once("exit", done));
    if (registry?.kill("SIGTERM") === true) await ended;
    rmSync(folder, { recursive: true, force: true });
  });

  test("the registry gets the image for two architectures", async () => {
    const said = await expectSuccess(lab, CLIENT, [
      NODE,
      join(CHECKOUT, "scripts/publish.ts"),
      REGISTRY,
      heraldImage(),
      imageOfOther(folder),
    ]);
    assert.match(said, /helm install herald oci:\/\/172\.20\.0\.100:5000\/bare-metal\/herald/);
    const index = JSON.parse(
      await expectSuccess(lab, CLIENT, [
        "curl",
        "--silent",
        "--cacert",
        join(folder, "tls.crt"),
        "--header",
        "Accept: application/vnd.oci.image.index.v1+json",
        `https://${HOST}/v2/bare-metal/herald-image/manifests/${heraldVersion}`,
      ]),
    ) as { manifests: { platform: { architecture: string } }[] };
    assert.deepEqual(index.manifests.map(({ platform }) => platform.architecture).toSorted(), [
      "amd64",
      "arm64",
    ]);
  });

  test("the chart installs without values, and a Service gets an IP and answers", async () => {
    // `upgrade`, because the first try can have installed it.
    await lab.helm([
      "upgrade",
      "--install",
      "herald",
      `oci://${REGISTRY}/herald`,
      "--version",
      heraldVersion,
      "--namespace",
      "metallb-system",
      "--create-namespace",
    ]);
    await lab.waitForHerald();
    const images = await lab.kubectl([
      "get",
      "pods",
      "-n",
      "metallb-system",
      "-o",
      "jsonpath={.items[*].spec.containers[*].image}",
    ]);
    assert.deepEqual(
      [...new Set(images.split(" "))],
      [`${REGISTRY}/herald-image:${heraldVersion}`],
    );
    await lab.apply(
      pool("lan", ["172.20.255.200-172.20.255.250"]) + advertisement("lan") + app({ name: "web" }),
    );
    const address = await expectAddress(lab, "web");
    await eventually(() => lab.curl(CLIENT, `http://${address}/`), {
      ...WITHIN,
      what: "an answer of the Service",
    });
  });
});

/** Debian's docker-registry on the client, with a certificate for its address. */
async function startRegistry(lab: KindLab, folder: string): Promise<ChildProcess> {
  const { certificatePem, privateKeyPem } = await issueCertificate({
    names: [ADDRESS],
    wallMs: Date.now(),
    days: 1,
    key: "ecdsa",
  });
  writeFileSync(join(folder, "tls.crt"), certificatePem);
  writeFileSync(join(folder, "tls.key"), privateKeyPem);
  mkdirSync(join(folder, "storage"));
  const http = {
    addr: `${ADDRESS}:5000`,
    tls: { certificate: join(folder, "tls.crt"), key: join(folder, "tls.key") },
  };
  writeFileSync(
    join(folder, "registry.yml"),
    JSON.stringify({
      version: "0.1",
      storage: { filesystem: { rootdirectory: join(folder, "storage") } },
      http,
    }),
  );
  const child = spawn(
    "nsenter",
    nsenterArgv(lab.namespace(CLIENT), ["docker-registry", "serve", join(folder, "registry.yml")]),
    { stdio: ["ignore", "ignore", "pipe"] },
  );
  let said = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (said += text));
  await eventually(
    async () => {
      assert.equal(
        child.exitCode,
        null,
        `the registry ended: ${said}. 'scripts/setup all' installs docker-registry`,
      );
      assert.equal(
        (
          await lab.exec(CLIENT, [
            "curl",
            "--silent",
            "--fail",
            "--cacert",
            join(folder, "tls.crt"),
            `https://${HOST}/v2/`,
          ])
        ).code,
        0,
        said,
      );
    },
    { ...WITHIN, what: "the registry to answer" },
  );
  return child;
}

/**
 * An image without files for the architecture that this machine doesn't have.
 *
 * @returns path of its archive
 */
function imageOfOther(folder: string): string {
  const path = join(folder, "other.tar");
  const platform = `linux/${ARCHITECTURE === "amd64" ? "arm64" : "amd64"}`;
  writeFileSync(join(folder, "Dockerfile"), "FROM scratch\n");
  execFileSync("buildah", [
    "build",
    "--platform",
    platform,
    "--tag",
    "herald.invalid/other:1",
    folder,
  ]);
  execFileSync("buildah", ["push", "herald.invalid/other:1", `oci-archive:${path}`]);
  return path;
}

async function expectSuccess(lab: KindLab, host: string, argv: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await lab.exec(host, argv);
  assert.equal(code, 0, `${argv.join(" ")}: ${stderr}`);
  return stdout;
}
