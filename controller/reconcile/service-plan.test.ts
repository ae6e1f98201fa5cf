/** The events and the patch of one Service. controller/scenarios/ tests which addresses it gets. */
import { expect, test } from "vitest";
import type { Service } from "../../lib/kube/objects.ts";
import { oneAddress } from "../scenarios/world-fake.ts";
import { forAnyVersion } from "./service-status.ts";

test("an event names the second address of a Service when it arrives", async () => {
  const world = oneAddress();
  world.service("a", {
    spec: { clusterIPs: ["10.96.0.1", "fd96::1"], ipFamilyPolicy: "PreferDualStack" },
  });
  await world.lead();
  world.pool("p", ["10.0.0.1/32", "fd00::1/128"]);
  await world.settle(2_000);
  expect(world.events("a")).toEqual([
    'IPAllocated: Assigned IP ["10.0.0.1"]',
    'IPAllocated: Assigned additional IP "fd00::1"',
  ]);
});

test("a deprecated annotation gets a warning that names its replacement", async () => {
  const world = oneAddress();
  world.service("a", { annotations: { "metallb.universe.tf/address-pool": "p" } });
  await world.lead();
  expect(world.events("a").at(-1)).toMatch(/^deprecatedAnnotation: .*metallb.io\/address-pool/);
});

test("a Service without an address isn't said to wait for an announcement", async () => {
  const world = oneAddress("a", "b");
  await world.lead();
  expect(world.get("b").status?.conditions).toMatchObject([{ reason: "NoFreeAddress" }]);
});

test.each([
  ["adds a host name", [{ ip: "10.0.0.1", hostname: "example.com" }]],
  ["removes the address", []],
])("an announced Service gets its status back if a program %s", async (_, ingress) => {
  const world = oneAddress("a");
  await world.lead();
  world.change("a", ({ status }) =>
    Object.assign(status?.conditions?.[1] ?? {}, { status: "True" }),
  );
  const before = world.get("a").status;
  world.change("a", ({ status }) => Object.assign(status ?? {}, { loadBalancer: { ingress } }));
  await world.settle(2_000);
  expect(world.get("a").status).toEqual(before);
});

test("the removal of an intruder's address can't hit a new Service of the same name", () => {
  const intruder: Service = { metadata: { name: "a", uid: "old" }, spec: {} };
  const patch = forAnyVersion({ metadata: { resourceVersion: "1" }, status: {} }, intruder);
  expect(patch.metadata).toEqual({ uid: "old" });
});
