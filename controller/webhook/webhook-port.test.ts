/** The port with its real process. Only the controller's clock is fake. */
import { once } from "node:events";
import { request } from "node:https";
import { connect, type Socket } from "node:net";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { makeCertificate } from "../../lib/server/certificate-maker.ts";
import type { IssuedCertificate } from "../../lib/server/certificates.ts";
import { parseTlsSettings } from "../../lib/server/tls-settings.ts";
import { CONVERSION_PATH } from "./conversion.ts";
import { WEBHOOK_LIMITS } from "./port-limits.ts";
import { IDLE_MS, QUICK_START_MS, RESTART_MS, WebhookPort } from "./webhook-port.ts";

const host = "127.0.0.1";
let certificate: IssuedCertificate;

const issue = (name: string): Promise<IssuedCertificate> =>
  makeCertificate({ names: [name, host] });

beforeAll(async () => {
  certificate = await issue("first");
});

class Fixture {
  readonly clock = new FakeClock(Date.now());
  /** The IDs of all webhook processes that have started. */
  readonly pids: number[] = [];
  readonly errors: string[] = [];
  port = 0;

  /** Opens the port. On the fake clock, the first process needs `startMs` for its start. */
  async open(startMs = 0): Promise<WebhookPort> {
    const tls = parseTlsSettings({ minVersion: "", cipherSuites: "", curvePreferences: "" });
    expect.assert(tls.kind === "settings");
    const times = [0, startMs];
    const port = await WebhookPort.open({
      clock: {
        now: () => times.shift() ?? this.clock.now(),
        wallMs: () => this.clock.wallMs(),
        after: (ms, callback) => this.clock.after(ms, callback),
      },
      log: {
        ...silentLogger,
        debug: (_, fields) => void this.pids.push(Number(fields?.["pid"])),
        error: (event) => void this.errors.push(event),
      },
      host,
      port: 0,
      settings: { namespace: "metallb-system", tls: tls.settings, logLevel: "none", certificate },
    });
    onTestFinished(() => port.close());
    this.port = port.port;
    return port;
  }

  /** Sends a malformed review over a new connection. Only the process can refuse it with 400. */
  async expectAnswer(trusted = certificate): Promise<void> {
    const call = request({
      host,
      port: this.port,
      ca: trusted.certificatePem,
      agent: false,
      method: "POST",
      path: CONVERSION_PATH,
      headers: { "content-type": "application/json" },
    });
    const [response] = await once(call.end("{}"), "response");
    expect(response.resume().statusCode).toBe(400);
  }

  async connect(): Promise<Socket> {
    const socket = connect(this.port, host).on("error", () => {});
    onTestFinished(() => void socket.destroy());
    await once(socket, "connect");
    return socket.resume();
  }

  async untilStopped(): Promise<void> {
    const running = async (): Promise<number[]> => {
      await this.clock.advance(IDLE_MS);
      return this.pids.filter(isRunning);
    };
    await expect.poll(running).toEqual([]);
  }
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

test("stops an idle process, and starts one with the newest certificate on demand", async () => {
  const fixture = new Fixture();
  const port = await fixture.open();
  const [second, third] = await Promise.all([issue("second"), issue("third")]);

  port.setCertificate(second);
  await fixture.expectAnswer(second);
  await fixture.untilStopped();

  port.setCertificate(third);
  await Promise.all([1, 2, 3].map(() => fixture.expectAnswer(third)));
  await fixture.untilStopped();
  expect(fixture.pids).toHaveLength(2);
  expect(fixture.errors).toEqual([]);
});

test("neither an open connection nor many short ones cause another start", async () => {
  const fixture = new Fixture();
  await fixture.open();

  const open = await fixture.connect();
  await fixture.expectAnswer();
  await fixture.clock.advance(10 * IDLE_MS);
  open.destroy();

  for (let count = 0; count < 20; count++) {
    await fixture.expectAnswer();
    await fixture.clock.advance(IDLE_MS - 1);
  }
  expect(fixture.pids).toHaveLength(1);
});

test("keeps a process that was slow to start", async () => {
  const fixture = new Fixture();
  await fixture.open(QUICK_START_MS + 1);
  for (let count = 0; count < 3; count++) {
    await fixture.clock.advance(2 * IDLE_MS);
    await fixture.expectAnswer();
  }
  expect(fixture.pids).toHaveLength(1);
});

test("a process that keeps failing is started less and less often", async () => {
  const fixture = new Fixture();
  await fixture.open();
  const { execPath } = process;
  onTestFinished(() => void (process.execPath = execPath));
  process.execPath = "/missing";
  for (const pid of fixture.pids) process.kill(pid, "SIGKILL");
  await expect.poll(() => fixture.errors).toEqual(["webhooksEnded"]);

  for (let step = 0; step < 100; step++) await fixture.clock.advance(RESTART_MS);
  expect(fixture.errors.length).toBeGreaterThan(3);
  expect(fixture.errors.length).toBeLessThan(30);

  process.execPath = execPath;
  await fixture.clock.advance(100 * RESTART_MS);
  await fixture.expectAnswer();
});

test("after a crash, the newest connections wait, and don't hasten the restart", async () => {
  const fixture = new Fixture();
  await fixture.open();
  for (const pid of fixture.pids) process.kill(pid, "SIGKILL");
  await expect.poll(() => fixture.errors).toEqual(["webhooksEnded"]);

  const { connections } = WEBHOOK_LIMITS;
  const flood: Socket[] = [];
  while (flood.length < connections + 16) flood.push(await fixture.connect());
  await expect.poll(() => flood.filter(({ closed }) => !closed)).toHaveLength(connections);
  const answered = fixture.expectAnswer();
  expect(fixture.pids).toHaveLength(1);

  await fixture.clock.advance(RESTART_MS);
  await answered;
  expect(fixture.pids).toHaveLength(2);
});
