/** The condition metallb.io/Announced, while one debounce time follows another. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { endpoints, l2Status } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { endpointSlices, serviceL2Statuses } from "../../lib/kube/objects.ts";
import { SETTLE_MS } from "./announced-condition.ts";
import { namespace, ReporterFixture } from "./reporter-fake.ts";

let fixture: ReporterFixture;
beforeEach(() => {
  fixture = new ReporterFixture();
});
afterEach(() => fixture.stop());

test("names no former leader for long although the VIP keeps moving", async () => {
  const { client } = fixture;
  await fixture.start();
  client.put(serviceL2Statuses, l2Status("web", "node1"));
  await fixture.pass(2 * SETTLE_MS);
  const untested = l2Status("web", "node2");
  delete Object(untested.status).test;
  for (let move = 0; move < 3; move += 1) {
    await client.delete(serviceL2Statuses, { namespace, name: untested.metadata.name });
    await fixture.pass(2_000);
    client.put(serviceL2Statuses, untested);
    await fixture.pass(6_000);
  }
  expect(fixture.condition).toMatch(/node2 announces/);
});

test("warns of nothing if a new Service's pod needs 25 seconds to start", async () => {
  const { client } = fixture;
  client.put(endpointSlices, endpoints("web"));
  await fixture.start();
  await fixture.pass(25_000);
  client.put(endpointSlices, endpoints("web", "node1"));
  await fixture.pass(3_000);
  client.put(serviceL2Statuses, l2Status("web", "node1"));
  await fixture.pass(2 * SETTLE_MS);
  expect([fixture.events, fixture.patches]).toEqual([[], 1]);
});
