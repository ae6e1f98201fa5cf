import { expect, test } from "vitest";
import { ANNOUNCED } from "../../lib/config/service-conditions.ts";
import { oneAddress, type World } from "../scenarios/world-fake.ts";

/** The series of herald_service_state, each as the values of its labels. */
async function states(world: World): Promise<string[]> {
  const metric = await world.metrics.registry.getSingleMetric("herald_service_state")?.get();
  return (metric?.values ?? []).map(({ labels }) => Object.values(labels).join(" "));
}

function setAnnounced(world: World, status: "True" | "False" | "Unknown", reason: string): void {
  world.change("a", (service) => {
    const conditions = (service.status?.conditions ?? []).map((each) =>
      each.type === ANNOUNCED ? { ...each, status, reason } : each,
    );
    service.status = { ...service.status, conditions };
  });
}

test("each Service has one series, which follows its conditions until it's deleted", async () => {
  const world = oneAddress("a", "b");
  await world.lead();
  for (const [status, reason, state] of [
    ["True", "Reachable", "reachable"],
    ["True", "Announced", "untested"],
    ["Unknown", "ConnectionTimeout", "uncertain"],
    ["False", "NoAdvertisement", "unreachable"],
  ] as const) {
    setAnnounced(world, status, reason);
    await world.settle();
    expect(await states(world)).toEqual([
      `default/a p ${state} ${reason}`,
      "default/b  pending NoFreeAddress",
    ]);
  }

  world.drop("a");
  await world.settle();
  expect(await states(world)).toEqual(["default/b p unreachable NotAnnouncedYet"]);
});

test.each([
  [undefined, "default/plain"],
  ["example.com/lb", "default/classy"],
])("with the class %s, only %s has a series", async (lbClass, expected) => {
  const world = oneAddress("plain");
  world.service("classy", { spec: { loadBalancerClass: "example.com/lb" } });
  world.service("internal", { spec: { type: "ClusterIP" } });
  await world.lead({ lbClass });
  expect(await states(world)).toEqual([`${expected} p unreachable NotAnnouncedYet`]);
});

test("a replica is active from when it has read the Services until it steps down", async () => {
  const world = oneAddress("a");
  const series = async (): Promise<string[]> =>
    (await world.metrics.registry.metrics()).match(/^herald_(controller|service)_.*/gm) ?? [];
  const controller = world.start();
  expect(await series()).toEqual([]);

  void controller.lead();
  expect(await series()).toEqual(["herald_controller_active 0"]);
  await world.settle();
  expect(await series()).toEqual([
    expect.stringContaining("default/a"),
    "herald_controller_active 1",
  ]);

  await controller.stop();
  expect(await series()).toEqual([]);
});
