/** The condition metallb.io/Announced in cases that no change of an object follows. */
import { expect, onTestFinished, test } from "vitest";
import { l2Status, pod, service, session } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { KubeError } from "../../lib/kube/client.ts";
import { bgpSessionStates, pods, serviceL2Statuses, services } from "../../lib/kube/objects.ts";
import { namespace, ReporterFixture } from "./reporter-fake.ts";

test("reports a speaker that is stuck in its start, without a change or a resync", async () => {
  const fixture = new ReporterFixture();
  onTestFinished(() => fixture.stop());
  const { client, clock } = fixture;
  // So many load balancers that no resync is due in this test.
  for (let index = 0; index < 300; index++) client.put(services, service(`other-${index}`));
  for (const name of ["speaker-node2", "speaker-node3"]) client.remove(pods, { namespace, name });
  const state = { running: { startedAt: new Date(clock.wallMs()).toISOString() } };
  const status = {
    phase: "Running",
    conditions: [{ type: "Ready", status: "False" }],
    containerStatuses: [{ name: "speaker", state }],
  };
  client.put(pods, { ...pod("speaker", "node1"), status });
  client.put(serviceL2Statuses, l2Status("web", "node1"));
  client.put(bgpSessionStates, session("node1", "Connect"));
  await fixture.start();

  await fixture.pass(110_000);
  expect(fixture.condition).toMatch(/^True Announced/);
  await fixture.pass(80_000);
  expect(fixture.condition).toMatch(/^False NoSpeaker/);
});

test("writes the condition again after a 404 of a starting API server", async () => {
  const fixture = new ReporterFixture();
  onTestFinished(() => fixture.stop());
  const error = new KubeError({ code: 404, reason: "NotFound", message: "no such resource" });
  fixture.client.failNext({ verb: "patch", plural: "services", error });
  fixture.client.put(serviceL2Statuses, l2Status("web", "node1"));
  await fixture.start();
  await fixture.pass(20_000);
  expect([fixture.patches, fixture.condition]).toEqual([2, expect.stringMatching(/^True/)]);
});
