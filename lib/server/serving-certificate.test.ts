import { X509Certificate } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { FakeClock } from "../runtime/clock-fake.ts";
import { silentLogger } from "../runtime/log-fake.ts";
import { makeCertificate } from "./certificate-maker.ts";
import type { IssuedCertificate } from "./certificates.ts";
import { watchCertificate } from "./serving-certificate.ts";

let folder = "";
let clock = new FakeClock();
let stopping = new AbortController();
let shown: IssuedCertificate[] = [];
let problems: string[] = [];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "herald-certificate-"));
  clock = new FakeClock();
  stopping = new AbortController();
  shown = [];
  problems = [];
});
afterEach(() => {
  stopping.abort();
  rmSync(folder, { recursive: true, force: true });
});

function follow(source: { folder: string | undefined } = { folder }): Promise<void> {
  const log = {
    ...silentLogger,
    error: (_event: string, fields: object = {}) => problems.push(JSON.stringify(fields)),
  };
  return watchCertificate({
    clock,
    log,
    ...source,
    names: ["a"],
    key: "ecdsa",
    onCertificate: (certificate) => shown.push(certificate),
    signal: stopping.signal,
  });
}

function make(name: string): Promise<IssuedCertificate> {
  return makeCertificate({ names: [name] });
}

function put({ certificatePem, privateKeyPem }: IssuedCertificate): void {
  writeFileSync(join(folder, "tls.crt"), certificatePem);
  writeFileSync(join(folder, "tls.key"), privateKeyPem);
}

test("waits for the files, and reloads them when they are replaced", async () => {
  const [first, second] = await Promise.all([make("first"), make("second")]);
  void follow();
  await clock.advance(10_000);
  put(first);
  await clock.advance(30_000);
  expect(shown).toStrictEqual([first]);
  put(second);
  await clock.advance(10_000);
  expect(shown).toStrictEqual([first, second]);
  stopping.abort();
  expect(clock.timers).toBe(0);
});

test("invalid files are reported once, and the last good certificate stays", async () => {
  const [first, second] = await Promise.all([make("first"), make("second")]);
  put(first);
  void follow();
  await clock.advance(0);
  put({ certificatePem: second.certificatePem, privateKeyPem: first.privateKeyPem });
  await clock.advance(60_000);
  rmSync(join(folder, "tls.key"));
  await clock.advance(60_000);
  expect(shown).toStrictEqual([first]);
  expect(problems).toEqual([
    expect.stringContaining("tls.key doesn't belong to tls.crt"),
    expect.stringContaining("tls.key is missing"),
  ]);
});

test("without a directory it makes a certificate, once", async () => {
  await follow({ folder: undefined });
  expect(
    shown.map(({ certificatePem }) => new X509Certificate(certificatePem).subjectAltName),
  ).toEqual(["DNS:a"]);
  expect(clock.timers).toBe(0);
});
