/** IPs of a pool that the cluster uses in another way. */
import { describe, expect, test } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { nodes } from "../../lib/kube/objects.ts";
import { DUAL_STACK, World } from "./world-fake.ts";

const externalIPs = ["192.0.2.9", "10.0.0.1"];
const SHARING = { "metallb.io/allow-shared-ip": "key" };

function withPool(range = "10.0.0.1-10.0.0.2"): World {
  const world = new World();
  world.pool("p", [range]);
  return world;
}

function putNode(world: World, address: string): void {
  const addresses = [
    { type: "Hostname", address: "node1" },
    { type: "InternalIP", address: "192.0.2.1" },
    { type: "ExternalIP", address },
    { type: "ExternalIP", address: "2001:db8::1" },
  ];
  world.client.put(nodes, { metadata: { name: "node1" }, status: { addresses } });
}

describe.each([
  {
    user: "Service default/gateway",
    use: (world: World) => world.service("gateway", { spec: { type: "ClusterIP", externalIPs } }),
    end: (world: World) => world.drop("gateway"),
  },
  {
    user: "Node node1",
    use: (world: World) => putNode(world, "10.0.0.1"),
    end: (world: World) => putNode(world, "10.9.9.9"),
  },
  {
    user: "Node node2",
    use: (world: World) => world.report("node2", { otherNodeAddresses: ["10.0.0.1"] }),
    end: (world: World) => world.report("node2", {}),
  },
])("an IP that $user uses", ({ user, use, end }) => {
  test("is assigned last, with a warning that names the user", async () => {
    const world = withPool();
    world.service("first");
    world.service("last");
    use(world);
    await world.lead();
    expect([world.ip("first"), world.ip("last")]).toEqual(["10.0.0.2", "10.0.0.1"]);
    expect(world.events("first").join()).not.toContain("AddressUsedElsewhere");
    expect(world.events("last").at(-1)).toMatch(new RegExp(`^AddressUsedElsewhere: .*${user}`));
  });

  test("comes after the IPs of other pools", async () => {
    const world = withPool("10.0.0.1/32");
    world.pool("q", ["10.0.1.1/32"]);
    await world.lead();
    use(world);
    await world.settle();
    world.service("shop");
    await world.settle();
    expect(world.ip("shop")).toBe("10.0.1.1");
  });

  test("comes last even if its pool is reserved for the Service", async () => {
    const world = withPool("10.0.1.1/32");
    world.pool("q", ["10.0.0.1/32"], { serviceAllocation: { priority: 1 } });
    use(world);
    world.service("shop");
    await world.lead();
    expect(world.ip("shop")).toBe("10.0.1.1");
  });

  test("is an ordinary IP again when that use ends", async () => {
    const world = withPool("10.0.0.1-10.0.0.9");
    use(world);
    world.service("before");
    await world.lead();
    end(world);
    await world.settle();
    world.service("after");
    await world.settle();
    expect([world.ip("before"), world.ip("after")]).toEqual(["10.0.0.2", "10.0.0.1"]);
  });

  test.each([{ ingress: ["10.0.0.1"] }, { spec: { loadBalancerIP: "10.0.0.1" } }])(
    "goes to a Service that has or requests it: %j",
    async (shop) => {
      const world = withPool();
      use(world);
      world.service("shop", shop);
      await world.lead();
      await world.settle(60_000);
      expect(world.ip("shop")).toBe("10.0.0.1");
      expect(world.events("shop").join()).not.toContain("AddressUsedElsewhere");
    },
  );
});

describe("an IP that a speaker reports for its node", () => {
  const report = (world: World): void =>
    world.report("node1", { otherNodeAddresses: ["10.0.0.1"] });

  async function withShop(range?: string): Promise<World> {
    const world = withPool(range);
    world.service("shop");
    await world.lead();
    await world.settle();
    expect(world.ip("shop")).toBe("10.0.0.1");
    return world;
  }

  function setAnnounced(world: World, isAnnounced: boolean): void {
    world.change("shop", ({ status = {} }) => {
      const conditions = status.conditions ?? [];
      const announced = conditions.find(({ type }) => type === "metallb.io/Announced");
      if (isAnnounced) Object.assign(announced ?? {}, { status: "True" });
      else status.conditions = conditions.filter((each) => each !== announced);
    });
  }

  test("never goes to a Service that has waited for the pool", async () => {
    const world = new World();
    world.service("shop");
    report(world);
    await world.lead();
    world.pool("p", ["10.0.0.1-10.0.0.2"]);
    await world.settle();
    expect(world.events("shop").join()).not.toContain("10.0.0.1");
    expect(world.ip("shop")).toBe("10.0.0.2");
  });

  test("is replaced if the report comes before the first announcement", async () => {
    const world = await withShop();
    report(world);
    await world.settle();
    expect(world.ip("shop")).toBe("10.0.0.2");
    expect(world.events("shop").join()).toContain("It's an address of Node node1.");
  });

  test("is replaced before the first announcement as soon as another IP is free", async () => {
    const world = await withShop("10.0.0.1-10.0.0.2");
    world.service("other");
    await world.settle();
    report(world);
    await world.settle();
    expect(world.ip("shop")).toBe("10.0.0.1");
    world.drop("other");
    await world.settle();
    expect(world.ip("shop")).toBe("10.0.0.2");
  });

  test("stays with a Service that had it before an upgrade", async () => {
    const world = withPool();
    world.service("shop");
    await (await world.lead()).stop();
    report(world);
    await world.lead();
    await world.settle();
    expect(world.ip("shop")).toBe("10.0.0.1");
  });

  test("stays with a Service that has announced it, and comes back after a mistake", async () => {
    const world = await withShop();
    setAnnounced(world, true);
    report(world);
    await world.settle();
    expect(world.ip("shop")).toBe("10.0.0.1");
    world.dropPool("p");
    await world.settle(40_000);
    // The condition Announced is removed from a Service without an IP.
    setAnnounced(world, false);
    world.pool("p", ["10.0.0.1-10.0.0.2"]);
    await world.settle(10_000);
    expect(world.ip("shop")).toBe("10.0.0.1");
  });
});

describe("an IP that a Service of another class shows", () => {
  const gateway = { spec: { loadBalancerClass: "example.com/other" }, ingress: ["10.0.0.1"] };
  const requests = { spec: { loadBalancerIP: "10.0.0.1" } };

  test("is assigned last, with a warning that names the Service", async () => {
    const world = withPool();
    await world.lead();
    world.service("gateway", gateway);
    for (const name of ["first", "last"]) world.service(name);
    await world.settle();
    expect([world.ip("first"), world.ip("last")]).toEqual(["10.0.0.2", "10.0.0.1"]);
    expect(world.events("last").at(-1)).toMatch(/^AddressUsedElsewhere: .*default\/gateway/);
  });

  test("goes to a Service that requests it, and stays there after a restart", async () => {
    const world = withPool();
    const controller = await world.lead();
    world.service("gateway", gateway);
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    await world.settle();
    world.service("shop", requests);
    await world.settle();
    await controller.stop();
    await world.lead();
    await world.settle(60_000);
    expect(world.ip("shop")).toBe("10.0.0.1");
  });

  test("is reserved while it's there, if a starting controller finds it unused", async () => {
    const world = withPool();
    world.service("gateway", gateway);
    world.service("shop", requests);
    await world.lead();
    expect(world.condition("shop")).toBe("False AddressInUse");
    world.change("gateway", (service) => (service.status = {}));
    await world.settle();
    expect(world.ip("shop")).toBe("10.0.0.1");
  });
});

test("a Service is also warned if a Node has its second IP", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1/32", "fd00::1/128"]);
  putNode(world, "fd00::1");
  world.service("shop", { spec: DUAL_STACK });
  await world.lead();
  expect(world.events("shop").at(-1)).toMatch(/^AddressUsedElsewhere: .*fd00::1/);
});

test("a Service can get its own external IP, and share it", async () => {
  const world = withPool();
  world.service("tcp", { annotations: SHARING, spec: { externalIPs } });
  world.service("udp", { annotations: SHARING });
  await world.lead();
  expect([world.ip("tcp"), world.ip("udp")]).toEqual(["10.0.0.1", "10.0.0.1"]);
});

test.each(["nodes", "speakerstatuses"])(
  "Services get IPs even if %s can't be read",
  async (plural) => {
    const world = withPool();
    const error = new KubeError({ code: 403, reason: "Forbidden", message: "no" });
    world.client.failNext({ plural, times: Infinity, error });
    world.service("shop");
    await world.lead();
    await world.settle(2_000);
    expect(world.ip("shop")).toBe("10.0.0.1");
  },
);

test("a TCP and a UDP Service that request one IP are told how to share it", async () => {
  const world = withPool();
  const annotations = { "metallb.io/loadBalancerIPs": "10.0.0.2" };
  for (const protocol of ["TCP", "UDP"] as const) {
    world.service(protocol.toLowerCase(), {
      annotations,
      spec: { ports: [{ port: 53, protocol }] },
    });
  }
  await world.lead();
  expect(world.events("udp").at(-1)).toContain("set the same metallb.io/allow-shared-ip value");

  for (const name of ["tcp", "udp"]) {
    world.change(name, ({ metadata }) => Object.assign(metadata.annotations ?? {}, SHARING));
  }
  await world.settle(20_000);
  expect([world.ip("tcp"), world.ip("udp")]).toEqual(["10.0.0.2", "10.0.0.2"]);
});
