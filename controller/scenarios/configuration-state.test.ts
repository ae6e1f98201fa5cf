/** The ConfigurationState `controller`, also after a user has edited or deleted it. */
import { describe, expect, test } from "vitest";
import {
  configurationStates,
  type CustomResource,
  ipAddressPools,
} from "../../lib/kube/objects.ts";
import { NAMESPACE, World } from "./world-fake.ts";

const NAME = { namespace: NAMESPACE, name: "controller" };
const INVALID = {
  result: "Invalid",
  errorSummary:
    'configuration error: IPAddressPool "p": spec.addresses[0]: invalid CIDR "10.0.0.0/33"',
  conditions: [{ type: "poolReconcilerValid", status: "False", reason: "ConfigurationError" }],
};
const VALID = {
  result: "Valid",
  errorSummary: "",
  conditions: [{ type: "poolReconcilerValid", status: "True", reason: "Reconciled" }],
};

function state(world: World): CustomResource | undefined {
  return world.client.peek<CustomResource>(configurationStates, NAME);
}

async function edit(world: World, status: object): Promise<void> {
  await world.client.patch(configurationStates, NAME, { status }, { subresource: "status" });
  await world.settle();
}

describe("the controller's ConfigurationState", () => {
  test("has MetalLB's name and label, reports errors, and recovers", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.0/33"]);
    await world.lead();
    expect(state(world)).toMatchObject({
      metadata: { name: "controller", labels: { "metallb.io/component-type": "controller" } },
      status: INVALID,
    });
    world.pool("q", ["x", "10.0.0.0/24"]);
    await world.settle();
    expect(state(world)?.status).toMatchObject({
      result: "Invalid",
      errorSummary:
        `${INVALID.errorSummary}\nconfiguration error: IPAddressPool "q": spec.addresses[0]: ` +
        `invalid CIDR "x"`,
    });
    world.pool("p", ["10.0.1.0/24"]);
    world.dropPool("q");
    await world.settle();
    expect(state(world)?.status).toMatchObject(VALID);
  });

  test("shows the load balancer class and the warnings of the chart", async () => {
    const world = new World();
    await world.lead({ lbClass: "example.com/herald", chartWarnings: "unknown value" });
    expect(state(world)?.status).toMatchObject({
      settings: { loadBalancerClass: "example.com/herald", chartWarnings: "unknown value" },
    });
  });

  test("without any pool the configuration is valid", async () => {
    const world = new World();
    await world.lead();
    expect(state(world)?.status).toMatchObject(VALID);
  });

  test.each([
    ["invalid", ["10.0.0.0/33"], INVALID],
    ["valid", ["10.0.0.0/24"], VALID],
  ] as const)(
    "of an %s configuration is corrected after an edit, and created again after its deletion",
    async (_word, addresses, expected) => {
      const world = new World();
      world.pool("p", [...addresses]);
      await world.lead();
      for (const hand of [{ result: "Unknown" }, { errorSummary: "all is lost" }]) {
        await edit(world, hand);
        expect(state(world)?.status, JSON.stringify(hand)).toMatchObject(expected);
      }
      const patches = world.patches("configurationstates");
      await world.settle(60_000);
      expect(world.patches("configurationstates")).toBe(patches);
      world.client.remove(configurationStates, NAME);
      await world.settle();
      expect(state(world)?.status).toMatchObject(expected);
    },
  );

  test("uses server-side apply with MetalLB's field manager, and no annotation", async () => {
    const world = new World();
    await world.lead();
    const patches = world.client.calls.filter(
      ({ verb, plural }) => verb === "patch" && plural === "configurationstates",
    );
    expect(patches.map(({ options }) => options)).toEqual([
      { type: "apply", fieldManager: "poolReconciler", force: true },
      { type: "apply", fieldManager: "poolReconciler", force: true, subresource: "status" },
    ]);
    expect(state(world)?.metadata).not.toHaveProperty("annotations");
  });

  test("doesn't grow with megabytes of nonsense in a pool", async () => {
    const world = new World();
    world.client.put(ipAddressPools, {
      metadata: { namespace: NAMESPACE, name: "p", generation: 1 },
      spec: { addresses: Array.from({ length: 10_000 }, () => "x".repeat(100)) },
    });
    await world.lead();
    const summary =
      (state(world)?.status as { errorSummary: string } | undefined)?.errorSummary ?? "";
    expect(summary.length).toBeGreaterThan(1000);
    expect(summary.length).toBeLessThan(5000);
  });
});
