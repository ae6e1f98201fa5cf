import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { beforeEach, describe, expect, it } from "vitest";
import { FakeKubeClient } from "../../lib/kube/client-fake.ts";
import { type Secret, secrets } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log.ts";
import { makeCertificate } from "../../lib/server/certificate-maker.ts";
import type { IssuedCertificate } from "../../lib/server/certificates.ts";
import { currentCertificate } from "./certificate-secret.ts";

const DAY_MS = 24 * 60 * 60 * 1000;
const NAME = { namespace: "metallb-system", name: "metallb-webhook-cert" };
const HOST = "metallb-webhook-service.metallb-system.svc";

let client = new FakeKubeClient();
let clock = new FakeClock();
beforeEach(() => {
  client = new FakeKubeClient();
  clock = new FakeClock();
});

/** What a replica finds when it looks now. */
function reconcile(name = HOST): Promise<IssuedCertificate> {
  return currentCertificate({
    client,
    clock,
    log: silentLogger,
    namespace: NAME.namespace,
    secretName: NAME.name,
    names: [name],
    key: "ecdsa",
    issue: makeCertificate,
  });
}

function secret(): Secret {
  const found = client.peek(secrets, NAME);
  assert.ok(found !== undefined, "there is no Secret");
  return found;
}

describe("the webhooks' certificate", () => {
  it.each([
    ["missing", undefined],
    ["empty", {}],
  ])(
    "is made when the Secret is %s, and is the same for replicas that start at once",
    async (_what, data) => {
      if (data !== undefined) {
        client.put(secrets, {
          metadata: { ...NAME, labels: { app: "kept" } },
          type: "Opaque",
          data,
        });
      }
      const [one, two] = await Promise.all([reconcile(), reconcile()]);
      expect(one).toEqual(two);
      expect(secret().data).toEqual({
        "tls.crt": Buffer.from(one.certificatePem).toString("base64"),
        "tls.key": Buffer.from(one.privateKeyPem).toString("base64"),
      });
      if (data !== undefined) expect(secret().metadata.labels).toEqual({ app: "kept" });
    },
  );

  it("stays for ten years", async () => {
    const first = await reconcile();
    await clock.advance(3649 * DAY_MS);
    expect(await reconcile()).toEqual(first);
    await clock.advance(2 * DAY_MS);
    const second = await reconcile();
    assert.notEqual(second.certificatePem, first.certificatePem);
    expect(await reconcile()).toEqual(second);
  });

  it.each(["tls.crt", "tls.key"])("is replaced when %s is damaged", async (part) => {
    const before = await reconcile();
    client.put(secrets, {
      ...secret(),
      data: { ...secret().data, [part]: Buffer.from("damaged").toString("base64") },
    });
    const after = await reconcile();
    assert.notEqual(after.certificatePem, before.certificatePem);
    expect(await reconcile()).toEqual(after);
  });

  it("is replaced if a replica made it whose clock was ahead", async () => {
    const future = await makeCertificate({
      names: [HOST],
      wallMs: clock.wallMs() + DAY_MS,
      days: 10,
    });
    client.put(secrets, {
      metadata: NAME,
      type: "Opaque",
      data: {
        "tls.crt": Buffer.from(future.certificatePem).toString("base64"),
        "tls.key": Buffer.from(future.privateKeyPem).toString("base64"),
      },
    });
    assert.notEqual((await reconcile()).certificatePem, future.certificatePem);
  });

  it("is replaced for another Service", async () => {
    await reconcile();
    assert.equal(
      new X509Certificate((await reconcile("other.metallb-system.svc")).certificatePem)
        .subjectAltName,
      "DNS:other.metallb-system.svc",
    );
  });
});
