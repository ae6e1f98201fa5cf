/** A pool whose namespace selectors match no namespace. */
import { expect, test } from "vitest";
import { namespaces } from "../../lib/kube/objects.ts";
import { CONDITION, World } from "./world-fake.ts";

const RANGE = ["10.0.0.1-10.0.0.9"];
const namespaceSelectors = [{ matchLabels: { team: "red" } }];

/** The Service "shop" has 10.0.0.5 from MetalLB, and a grace period has passed. */
async function afterSwitch(more: object = {}): Promise<World> {
  const world = new World();
  world.pool("p", RANGE, { serviceAllocation: { namespaceSelectors, ...more } });
  world.service("shop", { ingress: ["10.0.0.5"], annotations: { "metallb.io/address-pool": "p" } });
  await world.lead();
  await world.settle(40_000);
  return world;
}

function label(world: World, name: string): void {
  world.client.put(namespaces, { metadata: { name, labels: { team: "red" } } });
}

function messageOf(world: World, name = "shop"): string | undefined {
  return world.get(name).status?.conditions?.find(({ type }) => type === CONDITION)?.message;
}

test("takes no IP, and the condition says when the Service would lose it", async () => {
  const world = await afterSwitch();
  expect([world.ip("shop"), world.condition("shop")]).toEqual(["10.0.0.5", "True Assigned"]);
  expect(messageOf(world)).toContain("loses the address once any namespace matches");
  label(world, "default");
  await world.settle();
  expect(messageOf(world)).toBe('10.0.0.5 from pool "p"');
});

test.each([
  [{}, "False NoPools"],
  [{ "metallb.io/address-pool": "p" }, "False PoolNotAllowed"],
  [{ "metallb.io/loadBalancerIPs": "10.0.0.1" }, "False PoolNotAllowed"],
  [{ "metallb.io/ip-allocated-from-pool": "p" }, "False NoPools"],
])("admits no new Service with the annotations %j", async (annotations, expected) => {
  const world = await afterSwitch();
  world.service("new", { annotations });
  await world.settle();
  expect(world.condition("new")).toBe(expected);
  expect(messageOf(world, "new")).toContain('namespaceSelectors of pool "p" match no namespace');
});

test("names the service selectors that keep a pending Service out", async () => {
  const world = await afterSwitch({ serviceSelectors: [{ matchLabels: { tier: "pubilc" } }] });
  label(world, "default");
  world.service("new");
  await world.settle();
  expect(messageOf(world, "new")).toContain(`serviceSelectors of pool "p" don't match`);
});

test("takes the IP once another namespace matches, and returns it if its own does", async () => {
  const world = await afterSwitch();
  label(world, "other");
  await world.settle(20_000);
  expect(world.condition("shop")).toBe("True RequestRefused");
  await world.settle(20_000);
  expect(world.ip("shop")).toBeUndefined();
  world.client.remove(namespaces, { name: "other" });
  await world.settle();
  expect(world.ip("shop")).toBeUndefined();
  label(world, "default");
  await world.settle();
  expect(world.ip("shop")).toBe("10.0.0.5");
});

test.each([{ namespaces: ["other"] }, { serviceSelectors: [{ matchLabels: { tier: "front" } }] }])(
  "takes the IP if the pool also has %j",
  async (more) => {
    expect((await afterSwitch(more)).condition("shop")).toBe("False PoolNotAllowed");
  },
);
