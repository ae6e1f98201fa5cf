import { expect, onTestFinished, test } from "vitest";
import { endpoints, l2Status, service } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { endpointSlices, serviceL2Statuses, services } from "../../lib/kube/objects.ts";
import { SETTLE_MS } from "./announced-condition.ts";
import { ReporterFixture } from "./reporter-fake.ts";

test("the condition stays true while the VIP follows the pod of one of its ports", async () => {
  const fixture = new ReporterFixture();
  onTestFinished(() => fixture.stop());
  await fixture.start();
  const { client } = fixture;
  const http = { name: "http", port: 80, targetPort: "http" };
  const dns = { name: "dns", port: 53, protocol: "UDP", targetPort: "dns" } as const;
  const runDnsOn = (node: string): void => {
    const slice = endpoints("web", node);
    const metadata = { ...slice.metadata, name: "dns" };
    client.put(endpointSlices, { ...slice, metadata, ports: [dns] });
  };
  client.put(endpointSlices, { ...endpoints("web", "node1", "node2"), ports: [http] });
  runDnsOn("node1");
  const spec = { externalTrafficPolicy: "Local" as const, ports: [http, dns] };
  client.put(services, service("web", "10.0.0.1", spec));
  client.put(serviceL2Statuses, l2Status("web", "node1"));
  await fixture.pass(2 * SETTLE_MS);
  runDnsOn("node2");
  await fixture.pass(1_000);
  expect(fixture.condition).toMatch(/^True Reachable/);
  await fixture.pass(SETTLE_MS);
  expect(fixture.condition).toMatch(/^False NoPodOnLeader/);
});
