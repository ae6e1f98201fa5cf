import { expect, test } from "vitest";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { secrets } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger as log } from "../../lib/runtime/log-fake.ts";
import { openMembershipSecret, SECRET_WAIT_MS } from "./membership-secret.ts";

const metadata = { namespace: "metallb-system", name: "key" };

test.each([
  { when: "it's mounted", file: "mounted", createdAtMs: 0, key: "mounted" },
  { when: "it's created later", file: undefined, createdAtMs: 5_000, key: "created" },
  { when: "it comes too late", file: undefined, createdAtMs: 2 * SECRET_WAIT_MS, key: undefined },
])("a speaker's key is $key if $when", async ({ file, createdAtMs, key }) => {
  const client = new FakeKubeClient();
  const clock = new FakeClock();
  const options = { client, clock, log, ...metadata, directory: "/key", readFile: () => file };
  const opened = openMembershipSecret(options);
  await clock.advance(createdAtMs);
  client.put(secrets, { metadata, data: { secretkey: btoa("created") } });
  await clock.advance(1_000);
  expect((await opened)("/key/secretkey")).toBe(key);
});
