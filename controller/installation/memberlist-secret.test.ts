import { describe, expect, test } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { type Secret, secrets } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { ensureMemberlistSecret } from "./memberlist-secret.ts";

const NAME = { namespace: "metallb-system", name: "memberlist" };
const METALLB = { apiVersion: "apps/v1", kind: "Deployment", name: "controller", uid: "u1" };

function ensure(client: FakeKubeClient, clock = new FakeClock()): Promise<void> {
  return ensureMemberlistSecret({
    client,
    clock,
    log: silentLogger,
    ...NAME,
    randomBytes: () => new Uint8Array(16).fill(0xff),
  });
}

describe("the membership protocol's Secret", () => {
  test("has 16 bytes as unpadded base64, and no owner", async () => {
    const client = new FakeKubeClient();
    await ensure(client);
    const secret: Secret | undefined = client.peek(secrets, NAME);
    expect(Buffer.from(secret?.data?.["secretkey"] ?? "", "base64").toString()).toBe(
      "/////////////////////w",
    );
    expect(secret?.metadata.ownerReferences).toBeUndefined();
  });

  test("is made as soon as an API server that is away comes back", async () => {
    const client = new FakeKubeClient();
    const clock = new FakeClock();
    client.outage(true);
    void ensureMemberlistSecret({
      client,
      clock,
      log: silentLogger,
      ...NAME,
      randomBytes: () => new Uint8Array(16),
    });
    await clock.advance(60_000);
    client.outage(false);
    await clock.advance(10_000);
    expect(client.peek(secrets, NAME)).toBeDefined();
  });

  test("is created when the RBAC permission arrives after the start", async () => {
    const client = new FakeKubeClient();
    const clock = new FakeClock();
    const told: string[] = [];
    const note = (event: string): void => {
      told.push(event);
    };
    client.failNext({
      verb: "get",
      plural: "secrets",
      error: new KubeError({ code: 403, reason: "Forbidden", message: "no" }),
      times: 2,
    });
    const made = ensureMemberlistSecret({
      client,
      clock,
      log: { debug: note, info: note, warn: note, error: note },
      ...NAME,
      randomBytes: () => new Uint8Array(16),
    });
    await clock.advance(120_000);
    await made;
    expect(client.peek(secrets, NAME)).toBeDefined();
    expect(told.filter((event) => event === "memberlistSecretNotCreated")).toHaveLength(1);
  });

  test("comes back with the same key if it's deleted with MetalLB's Deployment", async () => {
    const client = new FakeKubeClient();
    const clock = new FakeClock();
    const data = { secretkey: "b2xk" };
    client.put(secrets, { metadata: { ...NAME, ownerReferences: [METALLB] }, data });
    const ensured = ensure(client, clock);
    await clock.advance(60_000);
    await client.delete(secrets, NAME);
    await clock.advance(10_000);
    await ensured;
    expect(client.peek(secrets, NAME)?.data).toEqual(data);
    expect(client.peek(secrets, NAME)?.metadata.ownerReferences).toBeUndefined();
  });

  test("is read once a minute if MetalLB's Deployment still owns it after an hour", async () => {
    const client = new FakeKubeClient();
    const clock = new FakeClock();
    client.put(secrets, { metadata: { ...NAME, ownerReferences: [METALLB] } });
    void ensure(client, clock);
    await clock.advance(3_600_000);
    const before = client.calls.length;
    await clock.advance(600_000);
    expect(client.calls.length - before).toBe(10);
  });

  test("is left alone when it is there", async () => {
    const client = new FakeKubeClient();
    client.put(secrets, { metadata: NAME, data: { secretkey: "b2xk" } });
    await ensure(client);
    expect(client.peek(secrets, NAME)?.data).toEqual({ secretkey: "b2xk" });
  });
});
