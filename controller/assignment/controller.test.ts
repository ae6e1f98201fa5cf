import { describe, expect, test, vi } from "vitest";
import { type CustomResource, configurationStates } from "../../lib/kube/objects.ts";
import { RESYNC_MS } from "../../lib/kube/resync.ts";
import { WorkQueue } from "../../lib/kube/work-queue.ts";
import {
  ANNOTATION,
  CONDITION,
  DUAL_STACK,
  NAMESPACE,
  oneAddress,
  World,
} from "../scenarios/world-fake.ts";

describe("assignment", () => {
  test("assigns the lowest addresses by age, with one patch and one event each", async () => {
    const world = new World();
    world.pool("my-ippool", ["172.20.255.200-172.20.255.250"]);
    for (const name of ["svc1", "svc2", "svc3"]) world.service(name, { created: 0 });
    await world.lead();
    expect(["svc1", "svc2", "svc3"].map((name) => world.ip(name))).toEqual([
      "172.20.255.200",
      "172.20.255.201",
      "172.20.255.202",
    ]);
    const { metadata, status } = world.get("svc1");
    expect(status?.loadBalancer).toEqual({ ingress: [{ ip: "172.20.255.200", ipMode: "VIP" }] });
    expect(metadata.annotations).toEqual({ [ANNOTATION]: "my-ippool" });
    expect(status?.conditions).toEqual([
      {
        type: CONDITION,
        status: "True",
        reason: "Assigned",
        message: '172.20.255.200 from pool "my-ippool"',
        lastTransitionTime: "2026-01-01T00:00:00Z",
      },
      {
        type: "metallb.io/Announced",
        status: "False",
        reason: "NotAnnouncedYet",
        message: "The address is new, and no node has announced it yet.",
        lastTransitionTime: "2026-01-01T00:00:00Z",
      },
    ]);
    expect(world.events("svc1")).toEqual(['IPAllocated: Assigned IP ["172.20.255.200"]']);
    expect(world.patches()).toBe(3);
    expect(world.poolStatus("my-ippool")).toMatchObject({
      assignedIPv4: 3,
      availableIPv4: 48,
      assignedIPv6: 0,
      availableIPv6: 0,
      conditions: [{ type: "Valid", status: "True", reason: "Accepted" }],
    });
    const state = world.client.peek<CustomResource>(configurationStates, {
      namespace: NAMESPACE,
      name: "controller",
    });
    expect(state?.status).toMatchObject({
      result: "Valid",
      conditions: [{ type: "poolReconcilerValid", status: "True", reason: "Reconciled" }],
    });
    expect(await world.metrics.registry.metrics()).toContain(
      'metallb_allocator_addresses_in_use_total{pool="my-ippool"} 3',
    );
  });
});

describe("Services of others", () => {
  test("never writes to another class, another type or a Service with external IPs", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    world.service("class", {
      spec: { loadBalancerClass: "example.com/other" },
      ingress: ["10.0.0.1"],
      annotations: { [ANNOTATION]: "p" },
    });
    world.service("cluster", { spec: { type: "ClusterIP" } });
    world.service("ours");
    await world.lead();
    expect(
      world.client.calls
        .filter(({ verb, plural }) => verb === "patch" && plural === "services")
        .map(({ name }) => name?.name),
    ).toEqual(["ours"]);
  });

  test("serves only one class if --lb-class is set", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    world.service("none");
    world.service("mine", { spec: { loadBalancerClass: "example.com/herald" } });
    await world.lead({ lbClass: "example.com/herald" });
    expect([world.ip("none"), world.ip("mine")]).toEqual([undefined, "10.0.0.1"]);
  });

  test("respects the addresses and requests of the class that it serves", async () => {
    const world = new World();
    const spec = { loadBalancerClass: "example.com/herald" };
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    world.service("any", { spec });
    world.service("has", { spec, ingress: ["10.0.0.9"] });
    world.service("requests", { spec: { ...spec, loadBalancerIP: "10.0.0.1" } });
    await world.lead({ lbClass: spec.loadBalancerClass });
    await world.settle();
    expect([world.ip("has"), world.ip("requests")]).toEqual(["10.0.0.9", "10.0.0.1"]);
  });

  test("gives a later Service no address or external IP of another class", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9", "fd00::1-fd00::9"]);
    world.service("other", {
      spec: { loadBalancerClass: "example.com/other", externalIPs: ["10.0.0.2"] },
      ingress: ["10.0.0.1", "fd00::1"],
    });
    await world.lead();
    await world.settle(5_000);
    world.service("late", { spec: DUAL_STACK });
    await world.settle();
    expect(world.ip("late")).toBe("10.0.0.3,fd00::2");
  });

  test("reserves its Services' addresses while it serves another class", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    world.service("none");
    world.service("mine", { spec: { loadBalancerClass: "example.com/herald" } });
    const shown = (): unknown => ["none", "mine", "late"].map((name) => world.ip(name));
    const first = await world.lead();
    await first.stop();
    world.service("late", { spec: { loadBalancerClass: "example.com/herald" } });
    const second = await world.lead({ lbClass: "example.com/herald" });
    expect(shown()).toEqual(["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
    await second.stop();
    await world.lead();
    await world.settle(60_000);
    expect(shown()).toEqual(["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
  });

  test("clears only its own conditions when the type changes", async () => {
    const world = oneAddress("a", "b");
    const foreign = {
      type: "example.com/Ready",
      status: "True" as const,
      reason: "Yes",
      message: "",
      lastTransitionTime: "2026-01-01T00:00:00Z",
    };
    world.change("a", (service) => {
      service.status = { ...service.status, conditions: [foreign] };
    });
    await world.lead();
    expect(world.get("a").status?.conditions).toHaveLength(3);
    world.change("a", ({ spec }) => {
      spec.type = "ClusterIP";
    });
    await world.settle();
    const { metadata, status } = world.get("a");
    expect([metadata.annotations ?? {}, status?.loadBalancer?.ingress, status?.conditions]).toEqual(
      [{}, undefined, [foreign]],
    );
    expect(world.ip("b")).toBe("10.0.0.1");
  });
});

test.each<[string, number, (world: World) => void]>([
  ["a new Service", 0, (world) => world.service("b")],
  ["a larger pool", 2, (world) => world.pool("p", ["10.0.0.1-10.0.0.3"])],
])("a resync makes up for %s that was missed", async (_, available, change) => {
  const world = oneAddress("a");
  world.pool("p", ["10.0.0.1-10.0.0.2"]);
  await world.lead();
  const add = vi.spyOn(WorkQueue.prototype, "add").mockReturnValue();
  change(world);
  await world.settle(5_000);
  add.mockRestore();
  expect(world.poolStatus("p").availableIPv4).toBe(1);
  await world.settle(RESYNC_MS);
  expect(world.poolStatus("p").availableIPv4).toBe(available);
});
