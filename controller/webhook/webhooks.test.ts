import { ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { secrets, validatingWebhookConfigurations } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import { makeCertificate } from "../../lib/server/certificate-maker.ts";
import { parseTlsSettings } from "../../lib/server/tls-settings.ts";
import { WEBHOOK_CONFIGURATION } from "./registration.ts";
import { IDLE_MS } from "./webhook-port.ts";
import { Webhooks, type WebhooksOptions } from "./webhooks.ts";

const host = "127.0.0.1";
const clock = new FakeClock(Date.now());
let stopping = new AbortController();
afterEach(() => {
  stopping.abort();
  stopping = new AbortController();
});

function start(rest: Partial<WebhooksOptions>): { webhooks: Webhooks; warnings: unknown[] } {
  const warnings: unknown[] = [];
  const tls = parseTlsSettings({ minVersion: "", cipherSuites: "", curvePreferences: "" });
  expect.assert(tls.kind === "settings");
  const log = {
    ...silentLogger,
    warn: (event: string, fields: object = {}) => {
      warnings.push([event, fields]);
    },
  };
  const webhooks = new Webhooks({
    client: new FakeKubeClient(),
    clock,
    log,
    logLevel: "error",
    namespace: "metallb-system",
    serviceName: "s",
    secretName: "c",
    tls: tls.settings,
    host,
    port: 0,
    issue: makeCertificate,
    ...rest,
  });
  void webhooks.run(stopping.signal);
  return { webhooks, warnings };
}

test("sends no request while nothing changes, and restores a deleted Secret", async () => {
  const client = new FakeKubeClient();
  const name = { namespace: "metallb-system", name: "c" };
  const { webhooks } = start({ client });
  await expect.poll(() => webhooks.port).toBeDefined();
  await clock.advance(20_000);
  client.calls.length = 0;
  await clock.advance(605_000);
  expect(client.calls).toEqual([]);
  client.remove(secrets, name);
  await clock.advance(2_000);
  expect(client.peek(secrets, name)).toBeDefined();
});

test("the idle process runs for as long as the failurePolicy is Fail", async () => {
  const client = new FakeKubeClient();
  const setPolicy = (failurePolicy: string): unknown =>
    client.put(validatingWebhookConfigurations, {
      metadata: { name: WEBHOOK_CONFIGURATION },
      webhooks: [{ name: "pools", clientConfig: {}, failurePolicy }],
    });
  const pids: number[] = [];
  const debug: Logger["debug"] = (event, fields) => {
    if (event === "webhookProcessStarted") pids.push(Number(fields?.["pid"]));
  };
  const kill = vi.spyOn(ChildProcess.prototype, "kill");
  onTestFinished(() => kill.mockRestore());
  const isStoppedWhenIdle = async (): Promise<boolean> => {
    await clock.advance(IDLE_MS);
    return kill.mock.contexts.some((child) => (child as ChildProcess).pid === pids[0]);
  };

  setPolicy("Fail");
  const { webhooks } = start({ client, log: { ...silentLogger, debug } });
  await expect.poll(() => webhooks.port).toBeDefined();
  for (let step = 0; step < 10; step++) expect(await isStoppedWhenIdle()).toBe(false);

  setPolicy("Ignore");
  await expect.poll(isStoppedWhenIdle).toBe(true);

  setPolicy("Fail");
  await expect.poll(() => pids).toHaveLength(2);
});

test("backs off while another program keeps deleting the Secret", async () => {
  const client = new FakeKubeClient();
  const name = { namespace: "metallb-system", name: "c" };
  const { webhooks } = start({ client });
  await expect.poll(() => webhooks.port).toBeDefined();
  for (let second = 0; second < 600; second++) {
    if (client.peek(secrets, name) !== undefined) client.remove(secrets, name);
    await clock.advance(1_000);
  }
  expect(client.calls.filter(({ verb }) => verb === "create").length).toBeLessThan(40);
});

test("reports a conflict that never ends, and backs off", async () => {
  const client = new FakeKubeClient();
  const error = new KubeError({ code: 409, reason: "Conflict", message: "house rule" });
  client.failNext({ verb: "create", times: 10_000, error });
  const { webhooks, warnings } = start({ client });
  await expect.poll(() => webhooks.port).toBeDefined();
  await clock.advance(600_000);
  expect(warnings).toEqual([["webhooksDelayed", expect.anything()]]);
  expect(client.calls.filter(({ verb }) => verb === "create").length).toBeLessThan(200);
});

test("reports a missing certificate or a port in use once, and retries", async () => {
  const folder = mkdtempSync(join(tmpdir(), "herald-webhooks-"));
  const other = createServer();
  await new Promise<void>((resolve) => {
    other.listen(0, host, resolve);
  });
  const { port } = other.address() as AddressInfo;
  try {
    const { webhooks, warnings } = start({ certificateFolder: folder, port });
    await clock.advance(30_000);
    expect(warnings).toEqual([
      [
        "webhooksDelayed",
        expect.objectContaining({ reason: expect.stringContaining("tls.crt is missing") }),
      ],
    ]);
    const { certificatePem, privateKeyPem } = await makeCertificate({ names: [host] });
    writeFileSync(join(folder, "tls.crt"), certificatePem);
    writeFileSync(join(folder, "tls.key"), privateKeyPem);
    await clock.advance(10_000);
    await expect
      .poll(() => warnings)
      .toEqual([
        expect.anything(),
        [
          "webhooksDelayed",
          expect.objectContaining({
            reason: expect.stringContaining("another process uses the port"),
          }),
        ],
      ]);
    await new Promise((resolve) => {
      other.close(resolve);
    });
    // Long enough for the next attempt, but not for the deadline of the process's start.
    await clock.advance(15_000);
    await expect.poll(() => webhooks.port).toBe(port);
  } finally {
    other.close();
    rmSync(folder, { recursive: true });
  }
});
