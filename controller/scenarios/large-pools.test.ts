/** Many Services that lose or regain a pool hold no other Service up. */
import { expect, test } from "vitest";
import { World } from "./world-fake.ts";

const REQUEST = "metallb.io/loadBalancerIPs";
const LARGE = ["10.1.0.0/19"];

function withServices(count: number): World {
  const world = new World();
  world.pool("large", LARGE);
  for (let index = 0; index < count; index++) world.service(`s${index}`);
  return world;
}

/** From now on, each write takes half a second. */
function slowDown({ client, clock }: World): void {
  const patch = client.patch.bind(client);
  client.patch = async (...args) => {
    await new Promise<void>((resolve) => void clock.after(500, resolve));
    return patch(...args);
  };
}

test.each([
  ["new", "goes"],
  ["new", "returns"],
  ["edited", "goes"],
  ["edited", "returns"],
])("a Service that is %s goes before those whose pool %s", async (change, event) => {
  const world = withServices(300);
  world.pool("other", ["10.0.2.1-10.0.2.9"], { autoAssign: false });
  if (change === "edited") world.service("shop", { annotations: { [REQUEST]: "10.0.2.1" } });
  await world.lead();
  if (event === "returns") world.dropPool("large");
  await world.settle(40_000);
  slowDown(world);
  if (event === "returns") world.pool("large", LARGE);
  else world.dropPool("large");
  await world.settle(1_500);
  const annotations = { [REQUEST]: "10.0.2.7" };
  if (change === "new") {
    world.service("shop", { annotations });
  } else {
    world.change("shop", ({ metadata }) => Object.assign(metadata.annotations ?? {}, annotations));
  }
  await world.settle(2_100);
  expect(world.ip("shop")).toBe("10.0.2.7");
});

test.each(["the controller has started", "the pool has appeared"])(
  "a new Service takes no IP from those that it overtakes after %s",
  async (event) => {
    const world = withServices(200);
    world.dropPool("large");
    const isRunning = event === "the pool has appeared";
    if (isRunning) await world.lead();
    slowDown(world);
    world.pool("large", ["10.1.0.0-10.1.0.200"]);
    await (isRunning ? world.settle() : world.lead());
    world.service("new");
    await world.settle(1_100);
    expect([world.ip("new"), world.ip("s199")]).toEqual(["10.1.0.200", undefined]);
    await world.settle(10_000);
    expect(world.ip("s199")).toBe("10.1.0.199");
  },
);
