/** A Service that is deleted and created again gets its former IPs, if a new one could get them. */
import { describe, expect, test } from "vitest";
import { ipAddressPools } from "../../lib/kube/objects.ts";
import { Cluster } from "./cluster-fake.ts";
import { DUAL_STACK, NAMESPACE, type World } from "./world-fake.ts";

const RANGE = "10.0.0.1-10.0.0.9";
const OTHER = "10.0.1.1-10.0.1.9";
const MINUTE = 60_000;
const REQUEST = "metallb.io/loadBalancerIPs";
const POOL = "metallb.io/address-pool";

type ServiceOptions = Parameters<World["service"]>[1];

function sharing(port: number): ServiceOptions {
  return { annotations: { "metallb.io/allow-shared-ip": "key" }, spec: { ports: [{ port }] } };
}

/** Creates the Services one after another, and returns their IPs. */
async function create(world: Cluster, all: Record<string, ServiceOptions>): Promise<unknown[]> {
  for (const [name, options] of Object.entries(all)) {
    world.service(name, options);
    await world.wait(2_000);
  }
  return Object.keys(all).map((name) => world.ip(name));
}

async function drop(world: Cluster, ...names: string[]): Promise<void> {
  for (const name of names) world.drop(name);
  await world.wait(2_000);
}

describe.each([false, true])("with restarts: %s", (restarts) => {
  /** "shop" had the first IP of the pool "lan", and "admin" the second. Both are deleted. */
  async function afterDeletion(ranges = [RANGE], options: ServiceOptions = {}): Promise<Cluster> {
    const world = new Cluster(restarts);
    await world.lan(ranges);
    await create(world, { shop: options, admin: options });
    await drop(world, "shop", "admin");
    return world;
  }

  test.each([
    [58, ["10.0.0.2", "10.0.0.1"]],
    [61, ["10.0.0.1", "10.0.0.2"]],
  ])("after %d minutes, two Services get %j in the other order", async (minutes, expected) => {
    const world = await afterDeletion();
    const patches = world.patches("ipaddresspools");
    await world.wait(minutes * MINUTE);
    expect(world.patches("ipaddresspools")).toBe(patches);
    expect(await create(world, { admin: {}, shop: {} })).toEqual(expected);
    expect(world.poolStatus("lan")).not.toHaveProperty("rememberedAddresses");
  });

  test("a Service gets its IP back after it has had another type", async () => {
    const world = new Cluster(restarts);
    world.service("shop", { ingress: ["10.0.0.5"] });
    await world.lan(RANGE);
    for (const type of ["ClusterIP", "LoadBalancer"] as const) {
      world.change("shop", ({ spec }) => (spec.type = type));
      await world.wait();
      expect(world.ip("shop")).toBe(type === "ClusterIP" ? undefined : "10.0.0.5");
    }
  });

  test("other Services get such IPs last, the oldest first, and don't wait", async () => {
    const world = await afterDeletion(["10.0.0.1-10.0.0.2", "10.0.1.1/32"]);
    expect(await create(world, { a: {}, b: {} })).toEqual(["10.0.1.1", "10.0.0.1"]);
    await drop(world, "b");
    expect(await create(world, { shop: {}, b: {} })).toEqual(["10.0.0.2", "10.0.0.1"]);
  });

  test("a Service with another request counts as new", async () => {
    const world = await afterDeletion();
    await create(world, { mail: { annotations: { [REQUEST]: "10.0.0.7" } } });
    await drop(world, "mail");
    const annotations = { [POOL]: "lan" };
    const ips = await create(world, { admin: { annotations }, mail: {} });
    expect(ips).toEqual(["10.0.0.2", "10.0.0.3"]);
  });

  test("a request comes first", async () => {
    const world = await afterDeletion();
    await world.withoutController(() => {
      world.service("admin");
      world.service("mail", { annotations: { [REQUEST]: "10.0.0.2" } });
    });
    await world.wait();
    expect([world.ip("admin"), world.ip("mail")]).toEqual(["10.0.0.3", "10.0.0.2"]);
  });

  test("a stranger stays in its first pool, although only such IPs are free there", async () => {
    const world = await afterDeletion(["10.0.0.1-10.0.0.2"]);
    world.pool("public", [OTHER]);
    expect(await create(world, { stranger: {} })).toEqual(["10.0.0.1"]);
  });

  test.each<[string, (world: Cluster) => void]>([
    ["is closed", (world) => world.pool("lan", [RANGE], { autoAssign: false })],
    [
      "is reserved for others",
      (world) => world.pool("lan", [RANGE], { serviceAllocation: { namespaces: ["other"] } }),
    ],
    [
      "no longer comes first",
      (world) => world.pool("new", [OTHER], { serviceAllocation: { namespaces: ["default"] } }),
    ],
  ])("a Service doesn't return to a pool that %s", async (_name, change) => {
    const world = await afterDeletion();
    world.pool("new", [OTHER]);
    change(world);
    await world.wait();
    expect(await create(world, { admin: {} })).toEqual(["10.0.1.1"]);
  });

  test.each([
    [true, "10.0.1.1"],
    [false, "10.0.0.1"],
  ])(
    "rather than take another's IP, it tries a pool with autoAssign %s",
    async (autoAssign, ip) => {
      const world = new Cluster(restarts);
      world.pool("second", [OTHER]);
      await world.lan("10.0.0.1/32");
      await create(world, { shop: {}, admin: {} });
      await drop(world, "shop", "admin");
      world.pool("second", [OTHER], { autoAssign });
      await world.wait();
      expect(await create(world, { admin: {} })).toEqual([ip]);
    },
  );

  test("Services with one sharing key return to their two IPs", async () => {
    const world = new Cluster(restarts);
    await world.lan(RANGE);
    const [shop, admin, mail] = [sharing(80), sharing(80), sharing(25)];
    await create(world, { shop, admin, mail });
    await drop(world, "shop", "admin");
    expect(await create(world, { admin, shop })).toEqual(["10.0.0.2", "10.0.0.1"]);
    await drop(world, "shop", "admin", "mail");
    const ips = await create(world, { admin, mail, shop });
    expect(ips).toEqual(["10.0.0.2", "10.0.0.2", "10.0.0.1"]);
  });

  test("a Service joins another with its sharing key, rather than return alone", async () => {
    const world = new Cluster(restarts);
    await world.lan(RANGE);
    await create(world, { shop: sharing(80) });
    await drop(world, "shop");
    const ips = await create(world, { mail: sharing(25), shop: sharing(80) });
    expect(ips).toEqual(["10.0.0.2", "10.0.0.2"]);
  });

  test("a dual-stack Service gets both IPs back, or the one that is left", async () => {
    const spec = DUAL_STACK;
    const world = await afterDeletion([RANGE, "fd00::1-fd00::9"], { spec });
    await create(world, { mail: { annotations: { [REQUEST]: "10.0.0.1" } } });
    const ips = await create(world, { admin: { spec }, shop: { spec } });
    expect(ips).toEqual(["10.0.0.2,fd00::2", "10.0.0.3,fd00::1"]);
  });

  test("a dual-stack Service that requests one IP lists its two in the same order", async () => {
    const world = new Cluster(restarts);
    await world.lan([RANGE, "fd00::1-fd00::9"]);
    const shop = { spec: DUAL_STACK, annotations: { [REQUEST]: "10.0.0.5" } };
    const before = await create(world, { shop });
    await drop(world, "shop");
    expect(await create(world, { shop })).toEqual(before);
  });

  test("the records outlast a typo in the pool", async () => {
    const world = await afterDeletion();
    for (const range of [OTHER, RANGE]) await world.lan(range);
    expect(await create(world, { admin: {}, shop: {} })).toEqual(["10.0.0.2", "10.0.0.1"]);
  });

  test.each([
    ["another machine uses", false, "10.0.0.3"],
    ["only a proxy answers for", true, "10.0.0.2"],
  ])("if %s the IP (%s), the Service gets %s", async (_name, isUnconfirmed, expected) => {
    const world = await afterDeletion();
    const conflict = { address: "10.0.0.2", mac: "02:00:00:00:00:09", isUnconfirmed };
    world.report("node1", { addressConflicts: [conflict] });
    await world.wait();
    expect(await create(world, { admin: {} })).toEqual([expected]);
  });
});

test("the 100 newest records are kept, without a further write", async () => {
  const world = new Cluster(true);
  const names = Array.from({ length: 150 }, (_, index) => `s${index}`);
  for (const name of names) world.service(name);
  await world.lan("10.0.0.0/24");
  const [ofServices, ofPools] = [world.patches(), world.patches("ipaddresspools")];
  await drop(world, ...names);
  expect([world.patches(), world.patches("ipaddresspools")]).toEqual([ofServices, ofPools + 1]);
  expect(await create(world, { s49: {}, s50: {} })).toEqual(["10.0.0.0", "10.0.0.50"]);
});

test.each([
  ["still has its IP", 0, {}, "10.0.0.5"],
  ["has lost its IP", MINUTE, {}, "10.0.0.5"],
  ["has lost its IP", MINUTE, { autoAssign: false }, undefined],
])(
  "a Service that %s is recreated %d ms after its pool went, which returns with %j",
  async (_name, ms, spec, expected) => {
    const world = new Cluster(false);
    world.service("shop", { ingress: ["10.0.0.5"] });
    await world.lan(RANGE);
    world.dropPool("lan");
    await world.wait(ms);
    await drop(world, "shop");
    await create(world, { shop: {} });
    await world.lan(RANGE, spec);
    expect(world.ip("shop")).toBe(expected);
  },
);

test("the record of a Service that is deleted without an IP is stored at once", async () => {
  const world = new Cluster(false);
  world.service("shop", { ingress: ["10.0.0.5"] });
  await world.lan(RANGE);
  await world.lan(RANGE, { serviceAllocation: { namespaces: ["defualt"] } });
  expect(world.ip("shop")).toBeUndefined();
  await drop(world, "shop");
  await world.withoutController(() => world.pool("lan", [RANGE]));
  expect(await create(world, { shop: {} })).toEqual(["10.0.0.5"]);
});

test("malformed records are ignored", async () => {
  const world = new Cluster(false);
  const valid = { service: "default/shop", addresses: ["10.0.0.5"], until: "2999-01-01T00:00:00Z" };
  const faults = [{ addresses: ["10.0.0.6", "10.0.0.7"] }, { addresses: [7] }, { until: "soon" }];
  world.client.put(ipAddressPools, {
    metadata: { namespace: NAMESPACE, name: "lan" },
    spec: { addresses: [RANGE] },
    status: {
      rememberedAddresses: [valid, null, ...faults.map((each) => ({ ...valid, ...each }))],
    },
  });
  expect(await create(world, { shop: {} })).toEqual(["10.0.0.5"]);
});
