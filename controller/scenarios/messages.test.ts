/** The message of a waiting Service stays true when the Services that it names change. */
import { expect, test } from "vitest";
import { CONDITION, oneAddress, World } from "./world-fake.ts";

function message(world: World, name: string): string | undefined {
  return world.get(name).status?.conditions?.find(({ type }) => type === CONDITION)?.message;
}

test("names the Service that has the address now, not the one before", async () => {
  const world = oneAddress();
  for (const name of ["first", "second", "asking"]) {
    world.service(name, { spec: { loadBalancerIP: "10.0.0.1" } });
  }
  await world.lead();
  expect(message(world, "asking")).toMatch(/^10\.0\.0\.1 is used by default\/first\./);
  world.drop("first");
  await world.settle(5_000);
  expect([world.ip("second"), message(world, "asking")]).toEqual([
    "10.0.0.1",
    expect.stringMatching(/^10\.0\.0\.1 is used by default\/second\./),
  ]);
  expect(world.events("asking")).toHaveLength(2);
});

test("explains the loss of a .0 address, and blames only the relevant pool", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.0/24"]);
  world.pool("wrong", ["x"]);
  world.service("s");
  world.service("elsewhere", { spec: { loadBalancerIP: "192.0.2.1" } });
  await world.lead();
  world.pool("p", ["10.0.0.0/24"], { avoidBuggyIPs: true });
  await world.settle(5_000);
  expect([message(world, "s"), message(world, "elsewhere")]).toEqual([
    'The Service keeps 10.0.0.0 from pool "p". ' +
      'Pool "p" doesn\'t assign 10.0.0.0, because its avoidBuggyIPs is true. Request a different ' +
      "address, or set avoidBuggyIPs to false. If this lasts, the Service loses the address " +
      "after a grace period of 30 seconds to 10 minutes.",
    "192.0.2.1 isn't in any IPAddressPool. " +
      'Correct pool "wrong", which has an error, or request a different address.',
  ]);
});

test("says why the address of a Service that requests a pool has changed", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1/32"]);
  world.service("s", { annotations: { "metallb.io/address-pool": "p" } });
  await world.lead();
  world.pool("p", ["10.0.0.2/32"]);
  await world.settle(60_000);
  expect([world.ip("s"), world.events("s").join()]).toEqual([
    "10.0.0.2",
    expect.stringContaining(
      "ClearAssignment: Removed 10.0.0.1 from this Service. 10.0.0.1 isn't in any IPAddressPool.",
    ),
  ]);
});

test("a message that is still true isn't rewritten when other Services come and go", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1/32"]);
  world.pool("other", ["10.1.0.1-10.1.0.9"], { autoAssign: false });
  for (const name of ["owner", "waiting", "waiting-too"]) world.service(name);
  await world.lead();
  const before = ["waiting", "waiting-too"].map((name) => world.get(name).metadata.resourceVersion);
  for (const name of ["x", "y", "z"]) {
    world.service(name, { annotations: { "metallb.io/address-pool": "other" } });
  }
  await world.settle(10_000);
  world.drop("y");
  await world.settle(10_000);
  expect([
    world.ip("z"),
    ...["waiting", "waiting-too"].map((name) => world.get(name).metadata.resourceVersion),
  ]).toEqual(["10.1.0.3", ...before]);
});

test.each([
  ["no pool", undefined, /no IPAddressPool yet.* advertisement/],
  ["an invalid pool", "x", /Correct pool "p"/],
  ["a manual pool", "10.0.0.1/32", /autoAssign/],
])("with %s, says what a Service needs for an address", async (_, range, advice) => {
  const world = new World();
  if (range !== undefined) world.pool("p", [range], { autoAssign: false });
  world.service("s");
  await world.lead();
  expect(message(world, "s")).toMatch(advice);
});

test.each([
  ["an address in use", { "metallb.io/loadBalancerIPs": "10.0.0.1" }],
  ["an unknown pool", { "metallb.io/address-pool": "other" }],
])("a request for %s is told that a new pool needs an advertisement", async (_, annotations) => {
  const world = new World();
  world.pool("p", ["10.0.0.1/32"]);
  world.service("owner");
  await world.lead();
  world.service("s", { annotations });
  await world.settle(10_000);
  expect(message(world, "s")).toContain("in an advertisement");
});
