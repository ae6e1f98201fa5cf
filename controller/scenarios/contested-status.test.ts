import { expect, test } from "vitest";
import type { ObjectName } from "../../lib/kube/client.ts";
import { configurationStates, ipAddressPools, nodes } from "../../lib/kube/objects.ts";
import { DelayingClient } from "./delaying-client-fake.ts";
import { NAMESPACE, oneAddress, World } from "./world-fake.ts";

/**
 * Another load balancer that also handles the Service "a", and overwrites each change of its
 * status.
 */
function otherLoadBalancer(world: World, isAtWork: () => boolean): DelayingClient {
  const client = new DelayingClient(world.client);
  client.onPatched = ({ name }: ObjectName, plural: string) => {
    const answer = (): void =>
      world.change(name, (service) => {
        service.status = {
          ...service.status,
          loadBalancer: { ingress: [{ ip: "192.168.0.7" }] },
        };
      });
    if (plural === "services" && name === "a" && isAtWork()) world.clock.after(20, answer);
  };
  return client;
}

test("rate-limits the writes of an overwritten status, and records one event", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.9"]);
  world.service("a");
  let isAtWork = true;
  await world.lead({ client: otherLoadBalancer(world, () => isAtWork) });
  await world.settle(60_000);
  expect(world.patches()).toBeLessThanOrEqual(7 * 10);
  expect(world.events("a").filter((event) => event.startsWith("StatusContested"))).toEqual([
    expect.stringMatching(/servicelb.*CiliumLoadBalancerIPPool/),
  ]);
  const state = { namespace: NAMESPACE, name: "controller" };
  expect(world.client.peek(configurationStates, state)?.status).toMatchObject({
    contestedServices: [{ service: "default/a", at: expect.stringMatching(/T00:00:5\dZ$/) }],
  });
  const contested = 'state="unreachable",reason="StatusContested"';
  expect(await world.metrics.registry.metrics()).toContain(contested);
  isAtWork = false;
  await world.settle(10_000);
  expect(world.ip("a")).toBe("10.0.0.1");
  const patches = world.patches();
  await world.settle(60_000);
  expect(world.patches()).toBe(patches);
  expect(await world.metrics.registry.metrics()).not.toContain(contested);
});

test("overwriting that lasts gets one warning, and a write in 40 s", async () => {
  const world = oneAddress("a");
  let isAtWork = true;
  await world.lead({ client: otherLoadBalancer(world, () => isAtWork) });
  await world.settle(300_000);
  const before = world.patches();
  await world.settle(400_000);
  expect([world.patches() - before, world.warnings]).toEqual([10, ["statusContested"]]);
  isAtWork = false;
  await world.settle(41_000);
  expect(world.ip("a")).toBe("10.0.0.1");
});

test.each([
  { type: ipAddressPools, name: "p", writes: 1 },
  { type: configurationStates, name: "controller", writes: 2 },
])("backs off if a program keeps undoing the status of a $type.kind", async (undone) => {
  const world = oneAddress("a");
  const client = new DelayingClient(world.client);
  const undo = (): void => {
    const object = world.client.peek(undone.type, { namespace: NAMESPACE, name: undone.name });
    if (object !== undefined) world.client.put(undone.type, { ...object, status: {} });
  };
  client.onPatched = (_, plural) => {
    if (plural === undone.type.plural) world.clock.after(20, undo);
  };
  await world.lead({ client });
  await world.settle(300_000);
  const before = world.patches(undone.type.plural);
  await world.settle(300_000);
  const corrections = (world.patches(undone.type.plural) - before) / undone.writes;
  expect(corrections).toBeOneOf([6, 7]);
});

test("assigns other Services at once, but not the overwritten address", async () => {
  const world = oneAddress("a");
  await world.lead({ client: otherLoadBalancer(world, () => true) });
  await world.settle(30_000);
  world.service("b");
  await world.settle(1_000);
  expect([world.ip("a"), world.condition("b")]).toEqual([
    expect.stringMatching(/^(192\.168\.0\.7|10\.0\.0\.1)$/),
    "False NoFreeAddress",
  ]);
  world.pool("p", ["10.0.0.1-10.0.0.2"]);
  await world.settle(100);
  expect(world.ip("b")).toBe("10.0.0.2");
});

test("corrects the ipMode that another program wrote", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.9"]);
  world.service("a");
  await world.lead();
  world.change("a", ({ status }) => {
    for (const entry of status?.loadBalancer?.ingress ?? expect.unreachable()) {
      entry.ipMode = "Proxy";
    }
  });
  await world.settle();
  expect(world.get("a").status?.loadBalancer).toEqual({
    ingress: [{ ip: "10.0.0.1", ipMode: "VIP" }],
  });
});

test("doesn't blame another load balancer if a user only removes the annotation", async () => {
  const world = oneAddress("a");
  const client = new DelayingClient(world.client);
  const removeAnnotations = (): void =>
    world.change("a", ({ metadata }) => {
      metadata.annotations = {};
    });
  client.onPatched = (_name, plural) => {
    if (plural === "services") world.clock.after(20, removeAnnotations);
  };
  await world.lead({ client });
  await world.settle(30_000);
  expect(world.ip("a")).toBe("10.0.0.1");
  expect(world.events("a").filter((event) => event.includes("Contested"))).toEqual([
    expect.stringMatching(/^MetadataContested: .* metallb\.io\/ip-allocated-from-pool/),
  ]);
  const state = { namespace: NAMESPACE, name: "controller" };
  expect(world.client.peek(configurationStates, state)?.status).toMatchObject({
    contestedServices: [{ service: "default/a", reason: "MetadataContested" }],
  });
});

test("doesn't advise adding the node's IP to a pool when ServiceLB has written it", async () => {
  const world = oneAddress("a");
  const addresses = [{ type: "InternalIP", address: "192.168.0.7" }];
  world.client.put(nodes, { metadata: { name: "node1" }, status: { addresses } });
  await world.lead({ client: otherLoadBalancer(world, () => true) });
  await world.settle(5_000);
  const events = world.events("a").join("\n");
  expect(events).toMatch(/192\.168\.0\.7 is an address of Node node1.*ServiceLB/);
  expect(events).not.toContain("to a pool");
});

test("brief overwriting causes brief pauses, however long the controller has run", async () => {
  const world = oneAddress();
  let isAtWork = true;
  await world.lead({ client: otherLoadBalancer(world, () => isAtWork) });
  await world.settle(600_000);
  world.service("a");
  await world.settle(15_000);
  isAtWork = false;
  await world.settle(10_000);
  expect(world.ip("a")).toBe("10.0.0.1");
});

test("a controller that has stopped reports no overwriting", async () => {
  const world = oneAddress("a");
  const controller = await world.lead({ client: otherLoadBalancer(world, () => true) });
  await world.settle(500);
  expect(world.warnings).toEqual(["statusContested"]);
  await controller.stop();
  const before = world.patches("configurationstates");
  await world.settle(5_000);
  expect(world.patches("configurationstates")).toBe(before);
});
