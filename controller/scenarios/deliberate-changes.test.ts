/** A return to a former IP undoes no deliberate change: neither of rights, nor a renumbering. */
import { describe, expect, test } from "vitest";
import { namespaces } from "../../lib/kube/objects.ts";
import { Cluster } from "./cluster-fake.ts";
import { DUAL_STACK } from "./world-fake.ts";

const CLOSED = { autoAssign: false };
const FOR_RED = { serviceAllocation: { namespaceSelectors: [{ matchLabels: { team: "red" } }] } };
const REQUEST = "metallb.io/loadBalancerIPs";

function range(subnet: number): string {
  return `10.0.${subnet}.1-10.0.${subnet}.9`;
}

function label(world: Cluster, name: string, team: string): void {
  world.client.put(namespaces, { metadata: { name, labels: { team } } });
}

describe.each([false, true])("with restarts: %s", (restarts) => {
  /** The Service "shop" has 10.0.0.5 of the pool "lan". */
  async function withShop(spec: object = {}, annotations = {}): Promise<Cluster> {
    const world = new Cluster(restarts);
    world.service("shop", { ingress: ["10.0.0.5"], annotations });
    await world.lan(range(0), spec);
    return world;
  }

  describe.each([
    ["is closed", CLOSED],
    ["selects no namespace", FOR_RED],
  ])("a pool that %s", (_name, restricted) => {
    test("doesn't take back a Service that had the IP before that, until it's opened", async () => {
      const world = await withShop();
      world.dropPool("lan");
      await world.wait();
      await world.lan(range(0), restricted);
      expect(world.ip("shop")).toBeUndefined();
      expect(world.message("shop")).toContain("gets that back if its pool is opened to it.");
      await world.lan(range(0));
      expect(world.ip("shop")).toBe("10.0.0.5");
    });

    test("doesn't take it back if one edit has also changed the range", async () => {
      const world = await withShop();
      for (const subnet of [9, 0]) await world.lan(range(subnet), restricted);
      expect(world.ip("shop")).toBeUndefined();
    });

    test("takes it back after a typo, also with a restart in the grace period", async () => {
      const world = await withShop();
      await world.lan(range(0), restricted);
      world.pool("lan", [range(9)], restricted);
      await world.wait(5_000);
      await world.wait();
      expect(world.ip("shop")).toBeUndefined();
      await world.lan(range(0), restricted);
      expect(world.ip("shop")).toBe("10.0.0.5");
    });

    test("doesn't take it back if it has refused the Service at the time of the typo", async () => {
      const world = await withShop(restricted);
      await world.lan(range(9), { serviceAllocation: { namespaces: ["other"] } });
      await world.lan(range(0), restricted);
      expect(world.ip("shop")).toBeUndefined();
    });

    test("doesn't take back a Service that had the IP from another such pool", async () => {
      const world = await withShop(restricted);
      world.dropPool("lan");
      await world.wait();
      world.pool("dmz", [range(0)], restricted);
      await world.wait();
      expect(world.ip("shop")).toBeUndefined();
    });

    test("gives back a replacement that the Service had despite that", async () => {
      const world = await withShop();
      await world.lan("10.0.1.2/32");
      for (const subnet of [1, 9, 1]) await world.lan(range(subnet), restricted);
      expect(world.ip("shop")).toBe("10.0.1.2");
    });
  });

  test("a namespace that has lost its label gets nothing when the last one does", async () => {
    const world = await withShop();
    for (const name of ["default", "other"]) label(world, name, "red");
    world.pool("internal", [range(1)]);
    await world.lan(range(0), FOR_RED);
    for (const name of ["default", "other"]) {
      label(world, name, "none");
      await world.wait();
      expect(world.ip("shop")).toBe("10.0.1.1");
    }
  });

  test("a closed pool gives the IP to the Service that requests it, not to its owner", async () => {
    const world = await withShop();
    world.service("ingress", { annotations: { [REQUEST]: "10.0.0.5" } });
    world.dropPool("lan");
    await world.wait();
    await world.lan(range(0), CLOSED);
    expect([world.ip("ingress"), world.message("shop")]).toEqual([
      "10.0.0.5",
      expect.stringMatching(/^No pool/),
    ]);
  });

  test("a closed pool takes back a Service that requests it", async () => {
    const world = await withShop({}, { "metallb.io/address-pool": "lan" });
    world.dropPool("lan");
    await world.wait();
    await world.lan(range(0), CLOSED);
    expect(world.ip("shop")).toBe("10.0.0.5");
  });

  test.each([
    [CLOSED, "10.0.0.5"],
    [FOR_RED, "10.0.1.1"],
  ])("a Service that still has an IP of a pool with %j ends up with %s", async (spec, expected) => {
    const world = await withShop();
    await world.lan(range(1));
    await world.lan([range(0), range(1)], spec);
    expect(world.ip("shop")).toBe(expected);
  });

  /** "shop" has had 10.0.0.5, and has 10.0.1.2, which isn't the lowest free IP, in its place. */
  async function afterRenumbering(): Promise<Cluster> {
    const world = await withShop();
    await world.lan("10.0.1.2/32");
    return world;
  }

  test.each([[[8]], [[8, 9]], [[5, 6, 7, 8, 9]]])(
    "a renumbered Service gets its new IP back after typos in the subnets %j",
    async (typos) => {
      const world = await afterRenumbering();
      for (const subnet of [...typos, 1]) await world.lan(range(subnet));
      expect(world.ip("shop")).toBe("10.0.1.2");
    },
  );

  test("three replacements are remembered, and the oldest possible one wins", async () => {
    const world = await afterRenumbering();
    for (const subnet of [2, 3, 4, 5]) await world.lan(`10.0.${subnet}.2/32`);
    const subnets: number[] = [];
    for (const [subnet, host] of [
      [4, 1],
      [3, 2],
      [1, 2],
    ] as const) {
      subnets.push(subnet);
      await world.lan(subnets.map(range));
      expect(world.ip("shop")).toBe(`10.0.${subnet}.${host}`);
    }
    await world.lan([1, 2, 3].map(range));
    expect(world.ip("shop")).toBe("10.0.1.2");
    await world.lan([1, 2, 3, 0].map(range));
    expect(world.message("shop")).toBe('10.0.0.5 from pool "lan"');
  });

  test("a replacement is still due if another Service has got the first IP", async () => {
    const world = await afterRenumbering();
    await world.lan(range(9));
    world.service("other", { annotations: { [REQUEST]: "10.0.0.5" } });
    world.pool("dmz", [range(0)], CLOSED);
    await world.wait();
    await world.lan(range(1));
    expect([world.ip("other"), world.ip("shop")]).toEqual(["10.0.0.5", "10.0.1.2"]);
  });

  test("a dual-stack Service gets the oldest IP of each family, and stays there", async () => {
    const world = new Cluster(restarts);
    world.service("shop", { spec: DUAL_STACK, ingress: ["10.0.0.5", "fd00::5"] });
    await world.lan([range(0), "fd00::5/128"]);
    await world.lan(["10.0.1.2/32", "fd01::2/128"]);
    await world.lan([range(9), "fd09::1/128"]);
    await world.lan([range(0), range(1), "fd01::1-fd01::9"]);
    const patches = world.patches();
    await world.wait(600_000);
    expect([world.ip("shop"), world.patches()]).toEqual(["10.0.0.5,fd01::2", patches]);
  });
});

test("a tenant can't forge a replacement in the annotation that names the pool", async () => {
  const world = new Cluster(false);
  world.service("shop", { ingress: ["10.0.0.5"] });
  for (const subnet of [0, 1]) await world.lan(range(subnet));
  await world.withoutController(() => {
    const forged = 'lan". It later had 10.0.2.7 from pool "lan';
    world.annotate("shop", { "metallb.io/ip-allocated-from-pool": forged });
    world.pool("lan", [range(9)]);
  });
  await world.settle(5_000);
  await world.withoutController(() => world.pool("lan", [range(2)]));
  await world.wait();
  expect(world.ip("shop")).toBe("10.0.2.1");
});
