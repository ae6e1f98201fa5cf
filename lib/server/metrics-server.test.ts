import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { PATIENCE_MS } from "../../test/patience.ts";
import { FakeKubeClient } from "../kube/fake/client-fake.ts";
import { subjectAccessReviews, tokenReviews } from "../kube/objects.ts";
import { FakeClock } from "../runtime/clock-fake.ts";
import { silentLogger } from "../runtime/log-fake.ts";
import { issueCertificate } from "./certificates.ts";
import { startHealthServer, type HttpServer } from "./http-server.ts";
import {
  type MetricsAuthOptions,
  type MetricsServerOptions,
  startMetricsServer,
  startMetricsServerWhenFree,
} from "./metrics-server.ts";
import { countResults, createSharedMetrics } from "./metrics.ts";
import { parseTlsSettings } from "./tls-settings.ts";

const host = "127.0.0.1";
const open: HttpServer[] = [];
let client = new FakeKubeClient();
let clock = new FakeClock();

beforeEach(() => {
  client = new FakeKubeClient();
  clock = new FakeClock(Date.now());
  client.onReview(tokenReviews, (review) => ({
    ...review,
    status:
      review.spec.token === "bad"
        ? { authenticated: false }
        : { authenticated: true, user: { username: review.spec.token } },
  }));
  client.onReview(subjectAccessReviews, (review) => ({
    ...review,
    status: { allowed: review.spec.user === "prometheus" },
  }));
});
afterEach(async () => {
  for (const server of open.splice(0)) await server.close();
});

/** A port that was free a moment ago. */
async function freePort(): Promise<number> {
  const free = await startHealthServer({ host, port: 0, liveness: {}, readiness: {} });
  await free.close();
  return free.port;
}

async function start(
  auth: MetricsAuthOptions | undefined,
  rest: Partial<MetricsServerOptions> = {},
): Promise<HttpServer> {
  const server = await startMetricsServer({
    host,
    port: await freePort(),
    registry: createSharedMetrics().registry,
    auth,
    ...rest,
  });
  expect.assert(server !== undefined);
  open.push(server);
  // A process of its own makes the certificate, which takes long on a busy machine.
  const isSelfSigned = auth !== undefined && auth.certificateFolder === undefined;
  if (isSelfSigned) await vi.waitFor(() => get(server), PATIENCE_MS);
  return server;
}

function authOptions(
  options: {
    certificateFolder?: string;
    minVersion?: string;
    cipherSuites?: string;
    curvePreferences?: string;
  } = {},
): MetricsAuthOptions {
  const { certificateFolder, minVersion = "", cipherSuites = "", curvePreferences = "" } = options;
  const tls = parseTlsSettings({ minVersion, cipherSuites, curvePreferences });
  expect.assert(tls.kind === "settings");
  return {
    client,
    clock,
    log: silentLogger,
    tls: tls.settings,
    certificateFolder,
    names: ["controller-1", undefined],
  };
}

interface Reply {
  readonly code: number;
  readonly body: string;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly protocol: string | null;
  readonly cipher: string;
}

/** One GET over HTTPS on a connection of its own. Rejects when the handshake fails. */
function get(
  server: HttpServer,
  options: {
    path?: string;
    token?: string;
    ca?: string;
    maxVersion?: "TLSv1.2";
    ciphers?: string;
    ecdhCurve?: string;
  } = {},
): Promise<Reply> {
  const { path = "/metrics", token, ca, ...tls } = options;
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
  return new Promise((resolve, reject) => {
    const call = request(
      {
        host,
        port: server.port,
        path,
        headers,
        agent: false,
        servername: "localhost",
        ...(ca === undefined ? { rejectUnauthorized: false } : { ca }),
        ...tls,
      },
      (response) => {
        const socket = response.socket as TLSSocket;
        const protocol = socket.getProtocol();
        const cipher = socket.getCipher().standardName;
        let body = "";
        response
          .setEncoding("utf8")
          .on("data", (part: string) => {
            body += part;
          })
          .on("end", () =>
            resolve({
              code: response.statusCode ?? 0,
              body,
              headers: response.headers,
              protocol,
              cipher,
            }),
          );
      },
    );
    call.on("error", reject).end();
  });
}

test("plain HTTP on request: metrics under MetalLB's names; port 0 is off", async () => {
  const metrics = createSharedMetrics();
  const count = countResults(metrics);
  count("a", "done");
  count("a", "retry");
  expect(await startMetricsServer({ host, port: 0, registry: metrics.registry })).toBeUndefined();
  const server = await startMetricsServer({
    host,
    port: await freePort(),
    registry: metrics.registry,
  });
  expect.assert(server !== undefined);
  open.push(server);
  const text = await (await fetch(`http://${host}:${server.port}/metrics`)).text();
  for (const line of [
    "updates_total 2",
    "update_errors_total 1",
    "config_loaded_bool 0",
    "config_stale_bool 0",
  ]) {
    expect(text).toContain(`metallb_k8s_client_${line}\n`);
  }
  expect(text).toMatch(/^process_resident_memory_bytes \d{7,}$/m);
  expect(text).toMatch(/^process_cpu_seconds_total [\d.]+$/m);
  expect(client.calls).toStrictEqual([]);
});

test("a self-signed certificate waits for the program's start", async () => {
  const started = Promise.withResolvers<void>();
  const late = await startMetricsServer({
    host,
    port: await freePort(),
    registry: createSharedMetrics().registry,
    auth: { ...authOptions(), selfSignsAfter: started.promise },
  });
  expect.assert(late !== undefined);
  open.push(late);
  // Wait for two other servers' certificates. By then, `late` would have its own too, if it hadn't
  // waited.
  await start(authOptions());
  await start(authOptions());
  await expect(get(late)).rejects.toThrow(/alert|EPROTO|ECONNRESET/i);
  started.resolve();
  await vi.waitFor(() => get(late), PATIENCE_MS);
});

test("HTTPS serves authorized clients, and tells others the missing permission", async () => {
  const server = await start(authOptions());
  const allowed = await get(server, { token: "prometheus" });
  expect([allowed.code, allowed.protocol]).toStrictEqual([200, "TLSv1.3"]);
  expect(allowed.body).toMatch(/^metallb_k8s_client_updates_total 0$/m);
  const nobody = await get(server);
  expect([nobody.code, nobody.headers["www-authenticate"]]).toStrictEqual([401, "Bearer"]);
  expect(nobody.body).toMatch(/A token is required/);
  expect([
    (await get(server, { token: "bad" })).code,
    (await get(server, { token: "someone" })).code,
  ]).toStrictEqual([401, 403]);
  expect((await get(server, { token: "someone" })).body).toMatch(
    /^someone has no RBAC permission to read \/metrics\. .*nonResourceURL "\/metrics"\.$/m,
  );
  expect((await get(server, { path: "/healthz", token: "prometheus" })).code).toBe(404);
  client.outage(true);
  const away = await get(server, { token: "another" });
  expect(away.code).toBe(503);
  expect(away.body).toMatch(/The access review for \/metrics failed/);
  expect((await get(server, { token: "prometheus" })).code, "remembered").toBe(200);
});

test("handshakes fail until the directory has a certificate", async () => {
  const folder = mkdtempSync(join(tmpdir(), "herald-metrics-"));
  try {
    const server = await start(authOptions({ certificateFolder: folder }));
    await expect(get(server)).rejects.toThrow();
    const pair = await issueCertificate({ names: ["localhost"] });
    writeFileSync(join(folder, "tls.crt"), pair.certificatePem);
    writeFileSync(join(folder, "tls.key"), pair.privateKeyPem);
    await clock.advance(10_000);
    expect((await get(server, { ca: pair.certificatePem })).code).toBe(401);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});

test("TLS 1.2 is rejected by default, and otherwise uses the configured suites", async () => {
  const strict = await start(authOptions());
  await get(strict);
  await expect(get(strict, { maxVersion: "TLSv1.2" })).rejects.toThrow(/protocol version|EPROTO/);
  const chosen = await start(
    authOptions({
      minVersion: "VersionTLS12",
      cipherSuites: "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
    }),
  );
  const reply = await get(chosen, { maxVersion: "TLSv1.2" });
  expect([reply.protocol, reply.cipher]).toStrictEqual([
    "TLSv1.2",
    "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
  ]);
  await expect(
    get(chosen, { maxVersion: "TLSv1.2", ciphers: "ECDHE-RSA-AES128-GCM-SHA256" }),
  ).rejects.toThrow();
  expect((await get(chosen)).protocol).toBe("TLSv1.3");
});

test("uses the configured curves", async () => {
  const server = await start(authOptions({ curvePreferences: "24" }));
  expect((await get(server)).code).toBe(401);
  await expect(get(server, { ecdhCurve: "X25519" })).rejects.toThrow();
  expect((await get(server, { ecdhCurve: "secp384r1" })).code).toBe(401);
});

test("serves a certificate from a directory, and rotates it without a restart", async () => {
  const folder = mkdtempSync(join(tmpdir(), "herald-metrics-"));
  try {
    const [one, two] = await Promise.all(
      [1, 2].map(() => issueCertificate({ names: ["localhost"] })),
    );
    expect.assert(one !== undefined && two !== undefined);
    const put = (pair: typeof one): void => {
      writeFileSync(join(folder, "tls.crt"), pair.certificatePem);
      writeFileSync(join(folder, "tls.key"), pair.privateKeyPem);
    };
    put(one);
    const server = await start(authOptions({ certificateFolder: folder }));
    expect((await get(server, { ca: one.certificatePem })).code).toBe(401);
    put(two);
    await clock.advance(10_000);
    expect((await get(server, { ca: two.certificatePem })).code).toBe(401);
    await expect(get(server, { ca: one.certificatePem })).rejects.toThrow();
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});

test("a port in use gives a clear error, and no certificate is created", async () => {
  const first = await start(undefined);
  const second = startMetricsServer({
    host,
    port: first.port,
    registry: createSharedMetrics().registry,
    auth: authOptions(),
  });
  await expect(second).rejects.toThrow(
    `Cannot serve metrics on 127.0.0.1:${first.port}: another process uses the port.`,
  );
  expect(clock.timers).toBe(0);
});

test("a port that was in use opens once it's free, unless the server was closed", async () => {
  const { registry } = createSharedMetrics();
  const other = await start(undefined);
  const options = { host, port: other.port, registry };
  const failures: unknown[] = [];
  const recovered = Promise.withResolvers<void>();
  const retry = {
    clock,
    onFailure: (error: unknown) => failures.push(error),
    onRecovery: recovered.resolve,
  };
  await (await startMetricsServerWhenFree(options, retry)).close();
  expect(clock.timers).toBe(0);

  const server = await startMetricsServerWhenFree(options, retry);
  await clock.advance(5_000);
  await expect.poll(() => clock.timers).toBe(1);
  await other.close();
  await clock.advance(5_000);
  await recovered.promise;
  const { status } = await fetch(`http://${host}:${other.port}/metrics`);
  await server.close();
  expect([status, failures.length]).toEqual([200, 2]);
});
