import { expect, test } from "vitest";
import { DUAL_STACK, IPV6_ONLY, World } from "./world-fake.ts";

test.each([
  ["10.0.0.6", "PreferDualStack", ["10.0.0.1-10.0.0.9"], "10.0.0.6", "True Assigned"],
  [
    "10.0.0.6",
    "PreferDualStack",
    ["10.0.0.1-10.0.0.9", "fd00::1/128"],
    "10.0.0.6,fd00::1",
    "True Assigned",
  ],
  [
    "10.0.0.6",
    "RequireDualStack",
    ["10.0.0.1-10.0.0.9", "fd00::1/128"],
    "10.0.0.6,fd00::1",
    "True Assigned",
  ],
  ["10.0.0.6", "RequireDualStack", ["10.0.0.1-10.0.0.9"], undefined, "False PoolHasNoSuchFamily"],
  ["10.0.0.6,fd00::6", "PreferDualStack", ["10.0.0.1-10.0.0.9"], "10.0.0.6", "True RequestRefused"],
  [
    "10.0.0.6,fd00::6",
    "RequireDualStack",
    ["10.0.0.1-10.0.0.9"],
    undefined,
    "False AddressNotInPool",
  ],
] as const)(
  "%s for %s in a pool of %j: %s",
  async (requested, ipFamilyPolicy, addresses, expected, condition) => {
    const world = new World();
    world.pool("p", [...addresses]);
    world.service("gateway", {
      annotations: { "metallb.io/loadBalancerIPs": requested },
      spec: { clusterIPs: ["10.96.0.9", "fd01::9"], ipFamilies: ["IPv4", "IPv6"], ipFamilyPolicy },
    });
    await world.lead();
    expect([world.ip("gateway"), world.condition("gateway")]).toEqual([expected, condition]);
  },
);

test("a new RequireDualStack policy keeps the address until the pool has both", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1/32"]);
  world.service("s");
  await world.lead();
  world.change("s", ({ spec }) => {
    Object.assign(spec, {
      clusterIPs: ["10.96.0.9", "fd01::9"],
      ipFamilies: ["IPv4", "IPv6"],
      ipFamilyPolicy: "RequireDualStack",
    });
  });
  await world.settle(20_000);
  expect([world.ip("s"), world.condition("s")]).toEqual(["10.0.0.1", "True RequestRefused"]);
  world.pool("p", ["10.0.0.1/32", "fd00::1/128"]);
  await world.settle(5_000);
  expect(world.ip("s")).toBe("10.0.0.1,fd00::1");
});

const BOTH = ["10.0.1.1/32", "fd00::1:1/128"];

test.each([
  ["IPv6, and another pool has both", ["10.0.0.1/32"], BOTH, "10.0.1.1,fd00::1:1"],
  ["IPv4, and another pool has both", ["fd00::1/128"], BOTH, "10.0.1.1,fd00::1:1"],
  ["IPv4, and another pool has only IPv4", ["fd00::1/128"], ["10.0.1.1/32"], "fd00::1"],
  ["one address, but has another", ["10.0.0.2/32", "fd00::1/128"], BOTH, "fd00::1,10.0.0.2"],
])("the pool of a PreferDualStack Service loses %s", async (_, rest, other, expected) => {
  const world = new World();
  world.pool("p", ["10.0.0.1/32", "fd00::1/128"]);
  world.pool("q", other);
  world.service("s", { spec: DUAL_STACK });
  await world.lead();
  expect(world.ip("s")).toBe("10.0.0.1,fd00::1");
  world.pool("p", rest);
  await world.settle(60_000);
  expect(world.ip("s")).toBe(expected);
  // The Service keeps its addresses even if a pool with both families appears later.
  world.pool("a", ["10.0.2.1/32", "fd00::2:1/128"]);
  await world.settle(60_000);
  expect(world.ip("s")).toBe(expected);
});

test.each([
  ["is in no pool", "fd00::6"],
  ["is in use", "fd00::1"],
])("a Service gets a requested address that is released, if its other one %s", async (_, other) => {
  const world = new World();
  world.pool("p", ["10.0.0.1/32", "fd00::1/128"]);
  world.service("four");
  world.service("six", { spec: IPV6_ONLY });
  await world.lead();
  world.service("s", {
    annotations: { "metallb.io/loadBalancerIPs": `${other},10.0.0.1` },
    spec: DUAL_STACK,
  });
  await world.settle();
  expect(world.ip("s")).toBeUndefined();
  world.drop("four");
  await world.settle();
  expect([world.ip("s"), world.condition("s")]).toEqual(["10.0.0.1", "True RequestRefused"]);
});

test("a refused Service reports it when another takes the address that it requests", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1/32"]);
  world.service("s", {
    annotations: { "metallb.io/loadBalancerIPs": "10.0.0.1" },
    spec: {
      clusterIPs: ["10.96.0.9", "fd01::9"],
      ipFamilies: ["IPv4", "IPv6"],
      ipFamilyPolicy: "RequireDualStack",
    },
  });
  await world.lead();
  expect(world.condition("s")).toBe("False PoolHasNoSuchFamily");
  world.service("other");
  await world.settle();
  expect(world.condition("s")).toBe("False AddressInUse");
});

/** The Service "s" has both addresses of the pool "p". */
async function serviceWithBoth(requested = ""): Promise<World> {
  const world = new World();
  world.pool("p", ["10.0.0.1/32", "fd00::1/128"]);
  world.service("s", {
    annotations: { "metallb.io/loadBalancerIPs": requested },
    spec: DUAL_STACK,
  });
  await world.lead();
  expect(world.events("s")).toEqual(['IPAllocated: Assigned IP ["10.0.0.1" "fd00::1"]']);
  return world;
}

test("both addresses of a deleted Service go to waiting Services at once", async () => {
  const world = await serviceWithBoth();
  world.service("four");
  world.service("six", { spec: IPV6_ONLY });
  await world.settle();
  world.drop("s");
  await world.settle(4);
  expect([world.ip("four"), world.ip("six")]).toEqual(["10.0.0.1", "fd00::1"]);
});

test("a new IPv6 range serves the Service first that had an address of the old one", async () => {
  const world = await serviceWithBoth();
  world.service("six", { spec: IPV6_ONLY });
  world.pool("p", ["10.0.0.0/24", "fd00::2/128"]);
  await world.settle(60_000);
  expect([world.ip("s"), world.ip("six")]).toEqual(["10.0.0.1,fd00::2", undefined]);
});

test("a request for an address of a new IPv6 range doesn't wait for the grace period", async () => {
  const world = await serviceWithBoth("10.0.0.1,fd00::1");
  world.pool("p", ["10.0.0.1/32", "fd00::2/128"]);
  world.change("s", ({ metadata }) => {
    metadata.annotations = { "metallb.io/loadBalancerIPs": "10.0.0.1,fd00::2" };
  });
  await world.settle(5_000);
  expect(world.ip("s")).toBe("10.0.0.1,fd00::2");
});

test.each(["10.0.0.1", "10.0.0.2"])(
  "a Service that requests only %s is told why it loses its IPv6 address",
  async (requested) => {
    const world = await serviceWithBoth();
    world.change("s", ({ spec }) => (spec.loadBalancerIP = requested));
    world.pool("p", ["10.0.0.0/24"]);
    await world.settle(60_000);
    expect(world.ip("s")).toBe(requested);
    expect(world.events("s")).toContainEqual(expect.stringMatching(/^ClearAssignment: .*fd00::1/));
  },
);
