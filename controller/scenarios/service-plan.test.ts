/** The events and the patch of one Service. Other scenarios test which addresses it gets. */
import { expect, test } from "vitest";
import { Allocator } from "../../lib/allocator/allocator.ts";
import { decideService, planService } from "../../lib/assignment/service-plan.ts";
import { readServiceRequest } from "../../lib/assignment/service-request.ts";
import { removalPatch } from "../../lib/assignment/service-status.ts";
import type { Service } from "../../lib/kube/objects.ts";
import { ANNOTATION, DUAL_STACK, oneAddress } from "./world-fake.ts";

test("an event names the second address of a Service when it arrives", async () => {
  const world = oneAddress();
  world.service("a", { spec: DUAL_STACK });
  await world.lead();
  world.pool("p", ["10.0.0.1/32", "fd00::1/128"]);
  await world.settle(2_000);
  expect(world.events("a")).toEqual([
    'IPAllocated: Assigned IP ["10.0.0.1"]',
    'IPAllocated: Assigned additional IP "fd00::1"',
  ]);
});

test("each deprecated annotation gets a warning that names its replacement", async () => {
  const world = oneAddress();
  world.service("a", {
    annotations: {
      "metallb.universe.tf/address-pool": "p",
      "metallb.universe.tf/allow-shared-ip": "k",
    },
  });
  await world.lead();
  expect(world.events("a").slice(1)).toEqual([
    expect.stringMatching(/^deprecatedAnnotation: .*metallb.io\/address-pool/),
    expect.stringMatching(/^deprecatedAnnotation: .*metallb.io\/allow-shared-ip/),
  ]);
});

test("the refusal of a Service points out its misspelled annotation", async () => {
  const world = oneAddress("a");
  world.service("b", { annotations: { "metallb.io/allow-shared-ips": "k" } });
  await world.lead();
  expect(world.get("b").status?.conditions?.[0]?.message).toMatch(
    /[^.]\. The annotation .* Did you mean metallb.io\/allow-shared-ip\?$/,
  );
});

test("a Service that loses the address that it requests gets an event", async () => {
  const world = oneAddress();
  world.service("a", { spec: { loadBalancerIP: "10.0.0.1" } });
  await world.lead();
  world.pool("p", ["10.0.0.2/32"]);
  await world.settle(35_000);
  expect(world.events("a")).toContainEqual(expect.stringMatching(/^ClearAssignment: /));
});

test("a new Service causes no work for those that have their addresses", async () => {
  const world = oneAddress(...Array.from({ length: 20 }, (_, index) => `old${index}`));
  world.pool("p", ["10.0.0.0/24"]);
  await world.lead();
  await world.settle(5_000);
  const updates = world.metrics.registry.getSingleMetric("metallb_k8s_client_updates_total");
  updates?.reset();
  world.service("new");
  await world.settle(5_000);
  expect((await updates?.get())?.values[0]?.value).toBeLessThan(20);
});

test("a refusal disappears when the Service is no longer a LoadBalancer", async () => {
  const world = oneAddress("a", "b");
  await world.lead();
  world.change("b", ({ spec }) => Object.assign(spec, { type: "ClusterIP" }));
  await world.settle(2_000);
  expect(world.get("b").status?.conditions ?? []).toEqual([]);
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

test("a patch for any version can't hit a new Service of the same name", () => {
  const service: Service = { metadata: { name: "a", uid: "old" }, spec: {} };
  expect(removalPatch(service).metadata).toEqual({ uid: "old" });
});

function plan(service: Service): ReturnType<typeof planService> {
  const context = { allocator: new Allocator(), now: "" };
  const decision = decideService(service, readServiceRequest(service, undefined, {}), context);
  return planService(service, decision, context);
}

test("a Service of another class gets no patch and no event", () => {
  const spec = { type: "LoadBalancer", loadBalancerClass: "other" } as const;
  expect(plan({ metadata: { name: "a" }, spec })).toEqual({ events: [] });
});

test("a refusal gets one event, although the status needs another correction", async () => {
  const world = oneAddress();
  world.service("a", { annotations: { "metallb.io/address-pool": "missing" } });
  expect(plan(world.get("a")).events).toMatchObject([{ reason: "AllocationFailed" }]);
  await world.lead();
  const service = world.get("a");
  Object.assign(service.metadata.annotations ?? {}, { [ANNOTATION]: "p" });
  expect(plan(service)).toMatchObject({ patch: {}, events: [] });
});

test("empty annotations, as Helm charts write them, request and share nothing", async () => {
  const world = oneAddress();
  const annotations = { "metallb.io/allow-shared-ip": "", "metallb.io/address-pool": "" };
  for (const name of ["a", "b"]) world.service(name, { annotations });
  await world.lead();
  expect([world.ip("a"), world.ip("b")]).toEqual(["10.0.0.1", undefined]);
});

test("a Service with one of two addresses doesn't move to a new pool that has both", async () => {
  const world = oneAddress();
  world.service("a", { spec: DUAL_STACK });
  await world.lead();
  world.pool("q", ["10.1.0.1/32", "fd00::1/128"]);
  await world.settle(60_000);
  expect([world.ip("a"), world.poolStatus("q").assignedIPv4]).toEqual(["10.0.0.1", 0]);
});
