/** The controller yields to the event loop between Services, so that it can renew its Lease. */
import { expect, test, vi } from "vitest";
import { oneAddress, type World } from "./world-fake.ts";

/** Makes each read of the clock take a millisecond. Returns how often the controller yielded. */
function slowDown(world: World): () => number {
  const { clock } = world;
  const now = clock.now.bind(clock);
  let extraMs = 0;
  clock.now = () => now() + (extraMs += 1);
  const after = vi.spyOn(clock, "after");
  return () => after.mock.calls.filter(([ms]) => ms === 0).length;
}

const ASKING = Array.from({ length: 100 }, (_, index) => `asking-${index}`);

test("serves many waiting Services in several time slices, and misses none", async () => {
  const world = oneAddress();
  for (const name of ["first", "second", ...ASKING]) {
    world.service(name, { spec: { loadBalancerIP: "10.0.0.1" } });
  }
  await world.lead();
  const pauses = slowDown(world);
  world.drop("first");
  await world.settle();
  expect(world.ip("second")).toBe("10.0.0.1");
  expect(
    ASKING.filter(
      (name) =>
        world.get(name).status?.conditions?.[0]?.message.includes("default/second") !== true,
    ),
  ).toEqual([]);
  expect(pauses()).toBeGreaterThanOrEqual(5);
});

test("looks at many Services in several time slices when the pools change", async () => {
  const world = oneAddress(...ASKING);
  await world.lead();
  const pauses = slowDown(world);
  world.pool("p", ["10.0.0.1-10.0.0.200"]);
  await world.settle();
  expect(ASKING.filter((name) => world.ip(name) === undefined)).toEqual([]);
  expect(pauses()).toBeGreaterThanOrEqual(5);
});

test("an address that becomes free between two time slices is assigned at once", async () => {
  const world = oneAddress();
  world.pool("p", ["10.0.0.1-10.0.0.2"]);
  for (const name of ["owner", "next"]) {
    world.service(name, { spec: { loadBalancerIP: "10.0.0.2" } });
  }
  for (const name of ["first", ...ASKING]) {
    world.service(name, { spec: { loadBalancerIP: "10.0.0.1" } });
  }
  await world.lead();
  await world.settle(5_000);
  slowDown(world);
  world.drop("first");
  world.drop("owner");
  await world.settle(10);
  expect(world.ip("next")).toBe("10.0.0.2");
});
