/** After a restore or a first GitOps sync, objects arrive in any order. */
import { describe, expect, test } from "vitest";
import { services } from "../../lib/kube/objects.ts";
import { DUAL_STACK, oneAddress, World } from "./world-fake.ts";

const FIRST = { spec: { loadBalancerIP: "10.0.0.1" } };

describe("an older Service that takes any address", () => {
  test.each([
    ["spec.loadBalancerIP", FIRST],
    ["the annotation", { annotations: { "metallb.io/loadBalancerIPs": "10.0.0.1" } }],
  ])("skips the one that another requests with %s before the pool exists", async (_, request) => {
    const world = new World();
    await world.lead();
    world.service("app");
    world.service("ingress", request);
    await world.settle();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    await world.settle();
    expect([world.ip("app"), world.ip("ingress")]).toEqual(["10.0.0.2", "10.0.0.1"]);
  });

  test("skips a requested one when the controller starts last", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    world.service("app");
    world.service("ingress", FIRST);
    await world.lead();
    expect([world.ip("app"), world.ip("ingress")]).toEqual(["10.0.0.2", "10.0.0.1"]);
  });

  test("skips one whose request can be met only later", async () => {
    const world = new World();
    await world.lead();
    world.service("app");
    world.service("ingress", { ...FIRST, annotations: { "metallb.io/address-pool": "edge" } });
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    await world.settle();
    world.pool("p", ["10.0.0.2-10.0.0.9"]);
    world.pool("edge", ["10.0.0.1/32"]);
    await world.settle();
    expect([world.ip("app"), world.ip("ingress")]).toEqual(["10.0.0.2", "10.0.0.1"]);
  });

  test("leaves the last address to the Service that requests it", async () => {
    const world = oneAddress("app");
    world.service("ingress", FIRST);
    await world.lead();
    expect([world.ip("app"), world.ip("ingress")]).toEqual([undefined, "10.0.0.1"]);
  });

  test("leaves a released address to the Service that requests it", async () => {
    const world = oneAddress("owner", "app");
    await world.lead();
    world.service("ingress", FIRST);
    await world.settle();
    world.drop("owner");
    await world.settle();
    expect([world.ip("app"), world.ip("ingress")]).toEqual([undefined, "10.0.0.1"]);
  });
});

describe("a request that can't be met", () => {
  const refused = { ...FIRST, annotations: { "metallb.io/address-pool": "missing" } };

  test("doesn't keep the last address from another Service", async () => {
    const world = oneAddress("app");
    world.service("tenant", refused);
    await world.lead();
    expect([world.ip("app"), world.ip("tenant")]).toEqual(["10.0.0.1", undefined]);
  });

  test("no longer counts after its Service is deleted", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    world.service("tenant", { annotations: { "metallb.io/loadBalancerIPs": "fd00::1,10.0.0.1" } });
    world.service("before");
    await world.lead();
    world.drop("tenant");
    world.service("after");
    await world.settle();
    expect([world.ip("before"), world.ip("after")]).toEqual(["10.0.0.2", "10.0.0.1"]);
  });
});

test("a deleted Service that an etcd restore brings back keeps its address", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.9"]);
  world.service("old");
  await world.lead();
  const backup = world.get("old");
  world.drop("old");
  world.service("lost", { annotations: { "metallb.io/loadBalancerIPs": "10.0.0.1" } });
  await world.settle();
  expect(world.ip("lost")).toBe("10.0.0.1");

  world.client.outage(true);
  await world.settle(5_000);
  world.drop("lost");
  world.client.put(services, backup);
  world.client.outage(false);
  await world.settle(5_000);
  world.service("new");
  await world.settle();
  expect([world.ip("old"), world.ip("new")]).toEqual(["10.0.0.1", "10.0.0.2"]);
});

describe("an IP that another program copies to a second Service while no controller runs", () => {
  const sharing = (key: string): Record<string, string> => ({ "metallb.io/allow-shared-ip": key });
  const cases = {
    "plain Services": [{}, {}],
    "Services with different sharing keys": [sharing("a"), sharing("b")],
    "an owner with a refused request": [{ "metallb.io/address-pool": "missing" }, {}],
    "a copy with a refused request": [{}, { "metallb.io/address-pool": "missing" }],
  };

  describe.each(["older", "newer"])("if the owner is %s", (age) => {
    test.each(Object.entries(cases))("stays with its owner alone: %s", async (_, annotations) => {
      const world = new World();
      world.pool("p", ["10.0.0.1-10.0.0.9"]);
      world.service("owner", { created: age === "older" ? 1 : 3, ingress: ["10.0.0.1"] });
      world.service("copy", { created: 2 });
      const controller = await world.lead();
      for (const [index, name] of ["owner", "copy"].entries()) {
        world.change(name, ({ metadata }) => {
          metadata.annotations = { ...metadata.annotations, ...annotations[index] };
        });
      }
      await world.settle(5_000);
      await controller.stop();
      world.change("copy", (service) => {
        service.status = { ...service.status, loadBalancer: { ingress: [{ ip: "10.0.0.1" }] } };
      });
      await world.lead();
      expect(world.ip("copy")).not.toBe("10.0.0.1");
      await world.settle(60_000);
      expect(world.ip("owner")).toBe("10.0.0.1");
      // The owner didn't lose the IP in between either.
      expect(world.events("owner").join()).not.toContain("IPAllocated");
    });
  });

  test("stays with a newer owner that has two IPs", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9", "fd00::1/128"]);
    world.service("owner", { created: 2, spec: DUAL_STACK });
    await (await world.lead()).stop();
    world.service("copy", { created: 1, ingress: ["10.0.0.1"] });
    await world.lead();
    expect([world.ip("owner"), world.ip("copy")]).toEqual(["10.0.0.1,fd00::1", "10.0.0.2"]);
  });

  test("stays with the older Service if the whole status is a copy", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    world.service("owner", { annotations: sharing("") });
    await (await world.lead()).stop();
    const { metadata, status = {} } = world.get("owner");
    world.service("copy", { annotations: { ...metadata.annotations } });
    world.change("copy", (service) => {
      service.status = status;
    });
    await world.lead();
    expect([world.ip("owner"), world.ip("copy")]).toEqual(["10.0.0.1", "10.0.0.2"]);
  });
});
