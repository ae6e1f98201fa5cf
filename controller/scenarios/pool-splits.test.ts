/**
 * When a pool is split or renamed, the changes arrive one after another, in any order. All Services
 * keep their addresses.
 */
import { describe, expect, test } from "vitest";
import { oneAddress, World } from "./world-fake.ts";

async function twoServices(): Promise<World> {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.2"]);
  world.pool("spare", ["10.0.1.1-10.0.1.9"]);
  for (const name of ["a", "b"]) world.service(name);
  await world.lead();
  return world;
}

function shown(world: World): (string | undefined)[] {
  return ["a", "b"].map((name) => world.ip(name));
}

describe("a split", () => {
  test.each([0, 1, 100, 900, 25_000])(
    "whose second half comes %s ms after the first keeps both",
    async (gap) => {
      const world = await twoServices();
      world.pool("p", ["10.0.0.1/32"]);
      if (gap > 0) await world.clock.advance(gap);
      world.pool("s", ["10.0.0.2/32"]);
      await world.settle();
      expect([...shown(world), world.poolStatus("s").assignedIPv4]).toEqual([
        "10.0.0.1",
        "10.0.0.2",
        1,
      ]);
      // A short conflict causes no messages.
      if (gap < 1_000) expect([world.patches(), world.events("b").length]).toEqual([3, 1]);
    },
  );

  test("into three, with something else between", async () => {
    const world = await twoServices();
    world.pool("p", ["10.0.0.3/32"]);
    for (const [name, entry] of [
      ["s", "10.0.0.1/32"],
      ["else", "10.9.0.0/24"],
      ["t", "10.0.0.2/32"],
    ] as const) {
      await world.clock.advance(100);
      world.pool(name, [entry]);
    }
    await world.settle();
    expect(shown(world)).toEqual(["10.0.0.1", "10.0.0.2"]);
  });
});

test("a pool that is deleted and made again under another name keeps its Services", async () => {
  const world = await twoServices();
  world.dropPool("p");
  await world.clock.advance(200);
  world.pool("r", ["10.0.0.1-10.0.0.2"]);
  await world.settle();
  expect([
    ...shown(world),
    world.get("a").metadata.annotations?.["metallb.io/ip-allocated-from-pool"],
  ]).toEqual(["10.0.0.1", "10.0.0.2", "r"]);
});

test("a removed address goes 30 s after the last change, with a warning before", async () => {
  const world = await twoServices();
  world.pool("p", ["10.0.0.1/32"]);
  await world.settle(20_000);
  expect([...shown(world), world.condition("b")]).toEqual([
    "10.0.0.1",
    "10.0.0.2",
    "True RequestRefused",
  ]);
  expect(world.events("b").join()).toContain("10.0.0.2 isn't in any IPAddressPool");
  world.pool("spare", ["10.0.1.1-10.0.1.8"]);
  await world.settle(28_000);
  expect(shown(world)).toEqual(["10.0.0.1", "10.0.0.2"]);
  await world.settle(4_000);
  expect([...shown(world), world.condition("b")]).toEqual([
    "10.0.0.1",
    "10.0.1.1",
    "True Assigned",
  ]);
});

test("a removed address goes after ten minutes, even if changes never stop", async () => {
  const world = await twoServices();
  world.service("other", { spec: { type: "ClusterIP" } });
  world.pool("p", ["10.0.0.1/32"]);
  for (let index = 0; index < 31; index++) {
    world.change("other", ({ metadata }) => (metadata.labels = { index: `${index}` }));
    await world.settle(20_000);
  }
  expect(shown(world)).toEqual(["10.0.0.1", "10.0.1.1"]);
});

test("a pool with other addresses serves those first who had one before", async () => {
  const world = oneAddress("owner", "waiting");
  await world.lead();
  world.pool("p", ["10.9.0.1/32"]);
  await world.settle(60_000);
  expect([world.ip("owner"), world.ip("waiting")]).toEqual(["10.9.0.1", undefined]);
});

test("Services that lost their pool don't delay others in a pool that they can't use", async () => {
  const world = await twoServices();
  world.pool("tenant", ["10.0.2.1-10.0.2.2"], { autoAssign: false });
  world.dropPool("p");
  await world.settle();
  world.service("new", { annotations: { "metallb.io/address-pool": "tenant" } });
  await world.settle();
  expect(world.ip("new")).toBe("10.0.2.1");
});

test("a pool that takes addresses of another gets none of them, even after a restart", async () => {
  const world = new World();
  world.pool("a", ["10.0.1.1/32"]);
  world.pool("b", ["10.0.0.1/32"], { autoAssign: false });
  world.service("s", { annotations: { "metallb.io/address-pool": "b" } });
  const controller = await world.lead();
  world.pool("a", ["10.0.0.0/24"], { serviceAllocation: { namespaces: ["elsewhere"] } });
  await world.settle();
  await controller.stop();
  await world.lead();
  await world.settle(60_000);
  expect([
    world.ip("s"),
    world.condition("s"),
    ...["a", "b"].map((name) => world.poolStatus(name).conditions?.[0]?.status),
  ]).toEqual(["10.0.0.1", "True Assigned", "False", "True"]);
});

test.each([0, 1_000])(
  "an overlapping pool gets nothing, even if the other changes %s ms later or during a restart",
  async (gap) => {
    const world = new World();
    world.pool("a", ["10.0.1.1/32"]);
    world.pool("b", ["10.0.0.1/32"]);
    world.service("s", { annotations: { "metallb.io/address-pool": "b" } });
    const controller = await world.lead();
    world.pool("a", ["10.0.0.0/24"]);
    await world.clock.advance(gap);
    world.pool("b", ["10.0.0.1/32"], { avoidBuggyIPs: true });
    await world.settle(60_000);
    expect([world.ip("s"), world.condition("s")]).toEqual(["10.0.0.1", "True Assigned"]);
    await controller.stop();
    world.pool("b", ["10.0.0.1/32", "10.0.2.1/32"]);
    await world.lead();
    await world.settle(60_000);
    expect([world.ip("s"), world.condition("s")]).toEqual(["10.0.0.1", "True Assigned"]);
  },
);

test("addresses wait some minutes for the first pool after an installation", async () => {
  const world = new World();
  for (const prefix of ["metallb.io/", "metallb.universe.tf/"]) {
    world.service(prefix.slice(8, -1), {
      ingress: [`10.0.0.${prefix.length}`],
      annotations: { [`${prefix}ip-allocated-from-pool`]: "p" },
    });
  }
  await world.lead();
  const looks = async (): Promise<number> =>
    (await world.metrics.updates.get()).values[0]?.value ?? 0;
  const before = await looks();
  await world.settle(300_000);
  // The controller must not recheck the Services every second, because thousands can be waiting.
  expect((await looks()) - before).toBeLessThan(40);
  world.pool("p", ["10.0.0.0/24"]);
  await world.settle();
  expect(["io", "universe.tf"].map((name) => [world.ip(name), world.condition(name)])).toEqual([
    ["10.0.0.11", "True Assigned"],
    ["10.0.0.20", "True Assigned"],
  ]);
});

test("a renamed pool causes no writes or warnings while the old one exists", async () => {
  const world = new World();
  world.pool("old", ["10.0.0.1/32"]);
  world.service("s", { annotations: { "metallb.io/address-pool": "old" } });
  await world.lead();
  world.pool("new", ["10.0.0.1/32"]);
  world.change(
    "s",
    ({ metadata }) =>
      (metadata.annotations = { ...metadata.annotations, "metallb.io/address-pool": "new" }),
  );
  await world.settle(60_000);
  const patches = world.patches();
  await world.settle(300_000);
  expect([
    world.ip("s"),
    world.patches() - patches,
    world.events("s").join().includes("loses the address"),
  ]).toEqual(["10.0.0.1", 0, false]);
});

test("a pool that takes nothing away is in effect at once", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1/32"]);
  for (const name of ["a", "b", "c"]) world.service(name);
  await world.lead();
  world.pool("p", ["10.0.0.1-10.0.0.2"]);
  await world.clock.advance(50);
  expect(world.ip("b")).toBe("10.0.0.2");
  world.pool("q", ["10.0.1.1/32"]);
  await world.clock.advance(50);
  expect(world.ip("c")).toBe("10.0.1.1");
});
