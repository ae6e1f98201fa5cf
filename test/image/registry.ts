/** A real registry for tests that push the image: Debian's docker-registry, with TLS. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../../lab/eventually.ts";
import { WITHIN } from "../../lab/observers/observe.ts";
import { issueCertificate } from "../../lib/server/certificates.ts";

/** A running OCI registry for images and charts. */
export interface Registry {
  /** The registry's IP address and port, such as "127.0.0.1:41234". */
  readonly host: string;
  /** The path of the registry's self-signed certificate. */
  readonly certificate: string;
  /**
   * With these variables, Podman and Helm trust the registry. Podman builds as `make image` does,
   * so it finds every step in its cache, and needs no network.
   */
  readonly env: Readonly<Record<string, string>>;
  stop(): Promise<void>;
}

/** Starts a registry on a free port of this IP address. */
export async function startRegistry(address: string): Promise<Registry> {
  const folder = mkdtempSync(join(tmpdir(), "herald-registry-"));
  const tls = { certificate: join(folder, "tls.crt"), key: join(folder, "tls.key") };
  const { certificatePem, privateKeyPem } = await issueCertificate({
    names: [address],
    key: "ecdsa",
  });
  writeFileSync(tls.certificate, certificatePem);
  writeFileSync(tls.key, privateKeyPem);

  const config = join(folder, "registry.yml");
  const storage = { filesystem: { rootdirectory: join(folder, "storage") } };
  const http = { addr: `${address}:0`, tls };
  writeFileSync(config, JSON.stringify({ version: "0.1", storage, http }));

  const child = spawn("docker-registry", ["serve", config], {
    stdio: ["ignore", "ignore", "pipe"],
  });
  const closed = once(child, "close");
  let log = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (log += text));
  const host = await eventually(
    async () => /listening on ([\d.:]+)/.exec(log)?.[1] ?? assert.fail(log),
    { ...WITHIN, what: "the registry to listen" },
  );

  return {
    host,
    certificate: tls.certificate,
    env: {
      SSL_CERT_FILE: tls.certificate,
      CONTAINER_TOOL: "podman",
      BASE_IMAGE: "localhost/herald-base",
      BUILDAH_ISOLATION: "chroot",
    },
    async stop() {
      child.kill();
      await closed;
      rmSync(folder, { recursive: true });
    },
  };
}
