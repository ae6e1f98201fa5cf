/** When the controller acts: at its start and end, in a grace period, and after lost messages. */
import { describe, expect, test } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { type KubeObject, namespaces, nodes } from "../../lib/kube/objects.ts";
import { DelayingClient, DuplicateDetectingClient } from "../scenarios/delaying-client-fake.ts";
import {
  ANNOTATION,
  DUAL_STACK,
  IPV6_ONLY,
  oneAddress,
  type World,
} from "../scenarios/world-fake.ts";
import { MAX_WRITES } from "./write-limit.ts";

const IP = "10.0.0.1";
const KEY = "metallb.io/allow-shared-ip";

function sharing(port: number): NonNullable<Parameters<World["service"]>[1]> {
  return { annotations: { [KEY]: "k" }, spec: { ports: [{ port }] } };
}

function relabel(world: World, name: string): void {
  world.change(name, ({ metadata }) => {
    metadata.labels = { at: String(world.clock.now()) };
  });
}

describe("a controller that starts", () => {
  test.each(["services", "ipaddresspools", "namespaces"])(
    "waits for the list of %s, and takes no address away",
    async (plural) => {
      const world = oneAddress("new");
      world.service("old", { ingress: [IP] });
      const client = new DelayingClient(world.client);
      client.delay("list", plural);
      await world.lead({ client });
      await world.settle(5_000);
      expect(world.patches()).toBe(0);
      client.release();
      await world.settle(5_000);
      expect([world.ip("old"), world.ip("new")]).toEqual([IP, undefined]);
    },
  );

  test.each([
    ["older", 0, "b"],
    ["as old, with a later name", 1, "a"],
    ["newer", 2, "a"],
  ])(
    "gives an address in two statuses to one Service, if the second is %s",
    async (_, created, winner) => {
      for (const status of [{}, { ingress: [IP] }]) {
        const world = oneAddress();
        world.service("a", { ...status, created: 1 });
        world.service("b", { ...status, created });
        await world.lead();
        await world.settle(5_000);
        expect(["a", "b"].filter((name) => world.ip(name) === IP)).toEqual([winner]);
      }
    },
  );

  test("waits a moment for the Nodes, so that it doesn't assign their addresses", async () => {
    const world = oneAddress("a");
    world.pool("p", ["10.0.0.1-10.0.0.2"]);
    const addresses = [{ type: "InternalIP", address: IP }];
    world.client.put(nodes, { metadata: { name: "node1" }, status: { addresses } });
    const client = new DelayingClient(world.client);
    client.delay("list", "nodes");
    await world.lead({ client });
    client.release();
    await world.settle();
    expect(world.ip("a")).toBe("10.0.0.2");
  });

  test("leaves its address to a Service whose request has a typing error", async () => {
    const world = oneAddress("new");
    world.service("old", { ingress: [IP], spec: { loadBalancerIP: "10.0.0" } });
    await world.lead();
    await world.settle(60_000);
    expect([world.ip("old"), world.ip("new")]).toEqual([IP, undefined]);
  });

  test("gives nobody an address that is still in the status of a ClusterIP Service", async () => {
    const world = oneAddress("new");
    world.service("old", { ingress: ["fd00::1", IP], spec: { type: "ClusterIP" } });
    const client = new DuplicateDetectingClient(world);
    await world.lead({ client });
    await world.settle(5_000);
    expect([world.ip("new"), client.duplicates]).toEqual([IP, []]);
  });

  test("continues the grace period of a sharing conflict", async () => {
    const world = oneAddress();
    world.service("a", sharing(80));
    world.service("b", sharing(81));
    const first = await world.lead();
    world.change("a", ({ spec }) => Object.assign(spec, sharing(81).spec));
    await world.settle(5_000);
    await first.stop();
    await world.lead();
    await world.settle(5_000);
    expect([world.ip("a"), world.ip("b")]).toEqual([IP, IP]);
  });

  test.each(["a", "b"])("gives a grace period if %s lost its key in its absence", async (name) => {
    const world = oneAddress();
    world.service("a", sharing(80));
    world.service("b", sharing(81));
    await (await world.lead()).stop();
    world.change(name, ({ metadata }) => Object.assign(metadata.annotations ?? {}, { [KEY]: "" }));
    await world.lead();
    await world.settle(5_000);
    expect([world.ip("a"), world.ip("b")]).toEqual([IP, IP]);
  });

  test("lets Services share an address that one of another class has copied", async () => {
    const world = oneAddress();
    world.service("a", { ...sharing(80), ingress: [IP] });
    world.service("other", { spec: { loadBalancerClass: "other" }, ingress: [IP] });
    world.service("b", sharing(81));
    await world.lead();
    expect(world.ip("b")).toBe(IP);
  });
});

describe("a controller that has stopped", () => {
  test("doesn't start", async () => {
    const world = oneAddress("a");
    const controller = world.start();
    await controller.stop();
    void controller.lead();
    await world.settle();
    expect(world.client.calls).toEqual([]);
    expect(await world.metrics.registry.metrics()).not.toContain("metallb_allocator");
  });

  test("repeats no write, and sends no other request", async () => {
    const world = oneAddress("a");
    const error = new KubeError({ code: 500, reason: "InternalError", message: "no leader" });
    world.client.failNext({ verb: "patch", times: Infinity, error });
    await (await world.lead()).stop();
    world.client.calls.length = 0;
    world.client.endWatches();
    await world.settle(60_000);
    expect(world.client.calls).toEqual([]);
  });
});

test.each<[string, number, (world: World) => void]>([
  ["the user edits a Service", 50_000, (world) => relabel(world, "b")],
  ["the user edits a spec", 50_000, (world) => world.change("b", ({ spec }) => (spec.ports = []))],
  [
    "the user edits an annotation",
    50_000,
    (world) => world.change("b", ({ metadata }) => (metadata.annotations = { [KEY]: "k" })),
  ],
  ["only statuses change", 31_000, (world) => world.drop("b")],
])("if %s after 20 s, a grace period ends after %i ms", async (_, endMs, step) => {
  const world = oneAddress("a");
  world.pool("q", ["10.1.0.1-10.1.0.9"]);
  world.service("b");
  await world.lead();
  world.dropPool("p");
  await world.settle(20_000);
  step(world);
  await world.settle(endMs - 20_000 - 100);
  expect(world.ip("a")).toBe(IP);
  await world.settle(200);
  expect(world.ip("a")).toMatch(/^10\.1\./);
});

test("a second grace period is as long as the first", async () => {
  const world = oneAddress("a");
  await world.lead();
  for (const pauseMs of [600_000, 0]) {
    world.dropPool("p");
    await world.settle(20_000);
    expect(world.ip("a")).toBe(IP);
    world.pool("p", [`${IP}/32`]);
    await world.settle(pauseMs);
  }
});

test.each([{ "metallb.io/address-pool": "missing" }, { "metallb.io/loadBalancerIPs": "10.9.9.9" }])(
  "the refusal of %j doesn't use up a later grace period",
  async (annotations) => {
    const world = oneAddress();
    world.service("a", { annotations, ingress: [IP] });
    world.service("b", { spec: { type: "ClusterIP" } });
    await world.lead();
    for (let second = 0; second < 580; second += 20) {
      relabel(world, "b");
      await world.settle(20_000);
    }
    world.dropPool("p");
    await world.settle(25_000);
    expect(world.ip("a")).toBe(IP);
  },
);

test("a Service stops reporting a conflict soon after the other one has given way", async () => {
  const world = oneAddress();
  world.service("a", sharing(80));
  world.service("b", sharing(81));
  await world.lead();
  for (const [name, port] of [
    ["a", 81],
    ["b", 82],
  ] as const) {
    world.change(name, ({ spec }) => Object.assign(spec, sharing(port).spec));
    await world.settle(6_000);
  }
  expect(world.condition("a")).toBe("True Assigned");
});

test("constant edits of one Service don't delay the request of another", async () => {
  const world = oneAddress("a", "b");
  world.pool("p", ["10.0.0.1-10.0.0.9"]);
  await world.lead();
  world.change("a", ({ spec }) => Object.assign(spec, { loadBalancerIP: "10.0.0.9" }));
  for (let index = 0; index < 5; index++) {
    relabel(world, "b");
    await world.settle(300);
  }
  expect(world.ip("a")).toBe("10.0.0.9");
});

describe("a released address", () => {
  const toClusterIp = (world: World, name: string): void =>
    world.change(name, ({ spec }) => Object.assign(spec, { type: "ClusterIP" }));

  test.each<[string, (world: World, name: string) => void]>([
    ["is deleted", (world, name) => world.drop(name)],
    ["gets another type", toClusterIp],
  ])("goes to the next waiting Service at once, past a Service that %s", async (_, leave) => {
    const world = oneAddress("a", "b", "c");
    await world.lead();
    leave(world, "b");
    await world.settle(5_000);
    world.drop("a");
    await world.settle(4);
    world.service("newcomer");
    await world.settle(4);
    expect(world.ip("c")).toBe(IP);
  });

  test("is free although the answer to its removal got lost", async () => {
    const world = oneAddress("a");
    const client = new DelayingClient(world.client);
    await world.lead({ client });
    await world.settle(5_000);
    client.answersToLose = 1;
    toClusterIp(world, "a");
    await world.settle(10_000);
    expect(world.poolStatus("p").availableIPv4).toBe(1);
  });

  test("of a deleted Node is assigned without a warning", async () => {
    const world = oneAddress();
    const metadata = { name: "node1" };
    world.client.put(nodes, {
      metadata,
      status: { addresses: [{ type: "InternalIP", address: IP }] },
    });
    await world.lead();
    world.client.remove(nodes, metadata);
    await world.settle();
    world.service("a");
    await world.settle();
    expect(world.events("a")).toHaveLength(1);
  });
});

test("a pool's counters follow each Service", async () => {
  const world = oneAddress();
  await world.lead();
  for (const [step, assigned] of [
    ["service", 1],
    ["drop", 0],
  ] as const) {
    await world.settle(5_000);
    world[step]("a");
    await world.settle(5_000);
    expect(world.poolStatus("p").assignedIPv4).toBe(assigned);
  }
});

test("a Service gets its address again after a restore of etcd has undone the write", async () => {
  const world = oneAddress("a");
  const backup = world.get("a");
  // Until the restore, the controller sees versions that are far ahead.
  const ahead = <T extends KubeObject>(object: T): T => ({
    ...object,
    metadata: { ...object.metadata, resourceVersion: "1000" },
  });
  const client = new DelayingClient(world.client);
  client.patch = async (...args) => ahead(await world.client.patch(...args));
  client.watch = async function* (type, options) {
    for await (const event of world.client.watch(type, options)) {
      yield event.type === "MODIFIED" ? { ...event, object: ahead(event.object) } : event;
    }
  };
  await world.lead({ client });

  world.client.endWatches(new KubeError({ code: 410, reason: "Expired", message: "restored" }));
  world.change("a", (service) => Object.assign(service, backup));
  await world.settle(10_000);
  expect(world.ip("a")).toBe(IP);
});

test("the time of an assignment counts from the first change, in seconds", async () => {
  const world = oneAddress();
  const client = new DelayingClient(world.client);
  await world.lead({ client });
  client.delay("change");
  world.service("a");
  await world.settle(2_000);
  relabel(world, "a");
  await world.settle(1_000);
  client.release();
  await world.settle();
  expect(await world.metrics.registry.metrics()).toMatch(/^herald_assignment_seconds_sum 3\b/m);
});

test("the log has each configuration, its errors, and each assignment once", async () => {
  const world = oneAddress("a");
  await world.lead();
  world.pool("p", ["x"]);
  await world.settle(200_000);
  world.pool("p", [`${IP}/32`]);
  await world.settle();
  expect(world.logged).toMatchObject([
    { event: "configurationLoaded", pools: ["p"] },
    { event: "serviceUpdated", addresses: [IP], reasons: ["IPAllocated"] },
    { event: "configurationRefused" },
  ]);
});

test("less urgent work waits while many Services are queued", async () => {
  const world = oneAddress(...Array.from({ length: 40 }, (_, index) => `s${index}`));
  const client = new DelayingClient(world.client);
  client.delay("change");
  const controller = await world.lead({ client });
  expect(controller.isBusy).toBe(true);
  client.release();
  await world.settle();
  expect(controller.isBusy).toBe(false);
});

test("a Service that is created again and again gets its address at once each time", async () => {
  const world = oneAddress();
  await world.lead();
  for (let index = 0; index <= MAX_WRITES; index++) {
    world.service("a");
    await world.settle(100);
    expect(world.ip("a")).toBe(IP);
    world.drop("a");
  }
});

test("a running controller adopts no address that another program writes", async () => {
  const world = oneAddress("a", "waiting");
  world.pool("manual", ["10.1.0.1-10.1.0.2"], { autoAssign: false });
  await world.lead();
  world.service("new", { ingress: ["10.1.0.1"] });
  world.change("waiting", (service) => {
    service.metadata.annotations = { [ANNOTATION]: "manual" };
    service.status = { loadBalancer: { ingress: [{ ip: "10.1.0.2" }] } };
  });
  await world.settle(5_000);
  expect([world.ip("new"), world.ip("waiting")]).toEqual([undefined, undefined]);
});

test("of waiting Services of the same age, the first by name is next", async () => {
  const world = oneAddress("owner");
  await world.lead();
  for (const name of ["b", "a", "c"]) world.service(name, { created: 1 });
  await world.settle();
  world.drop("owner");
  await world.settle();
  expect(world.ip("a")).toBe(IP);
});

test("a Service that loses its only address gets an event", async () => {
  const world = oneAddress("a");
  await world.lead();
  world.dropPool("p");
  await world.settle(40_000);
  expect(world.events("a")).toContainEqual(expect.stringMatching(/^ClearAssignment: /));
});

test("two Services swap their addresses without a refusal of the second request", async () => {
  const world = oneAddress("a", "b");
  world.pool("p", ["10.0.0.1-10.0.0.2"]);
  await world.lead();
  world.change("a", ({ spec }) => (spec.loadBalancerIP = "10.0.0.2"));
  await world.settle(5_000);
  world.change("b", ({ spec }) => (spec.loadBalancerIP = IP));
  await world.settle(1_100);
  expect([world.ip("a"), world.ip("b")]).toEqual(["10.0.0.2", IP]);
  expect(world.events("b").join()).not.toContain("AllocationFailed");
});

test("a waiting Service shares the address as soon as its port is free", async () => {
  const world = oneAddress();
  world.service("a", sharing(80));
  world.service("b", sharing(80));
  await world.lead();
  await world.settle(5_000);
  world.change("a", ({ spec }) => Object.assign(spec, sharing(81).spec));
  await world.settle(2_000);
  expect(world.ip("b")).toBe(IP);
});

describe("a new Service", () => {
  test.each<[string, (world: World) => void]>([
    ["a port is freed", (world) => world.change("a", ({ spec }) => (spec.ports = [{ port: 81 }]))],
    ["a pool grows", (world) => world.pool("p", ["10.0.0.1-10.0.0.2"])],
    ["an IP is freed", (world) => world.drop("a")],
  ])("comes after a waiting one whose writes hang, if %s", async (_, step) => {
    for (const afterMs of [0, 1_000, 1_100]) {
      const world = oneAddress();
      world.service("a", sharing(80));
      await world.lead();
      await world.settle(5_000);
      const patch = world.client.patch.bind(world.client);
      const resumed = Promise.withResolvers<void>();
      world.client.patch = async (type, name, ...rest) => {
        if (name.name === "waiting") await resumed.promise;
        return patch(type, name, ...rest);
      };
      world.service("waiting", sharing(80));
      await world.settle(5_000);

      step(world);
      await world.settle(afterMs);
      world.service("new", sharing(80));
      await world.settle(2_000);
      resumed.resolve();
      await world.settle(2_000);
      expect([world.condition("waiting"), world.ip("new")]).toEqual(["True Assigned", undefined]);
    }
  });

  test("isn't delayed by waiting ones that can't take what is free", async () => {
    const world = oneAddress("a");
    world.pool("p", ["10.0.0.1-10.0.0.2"]);
    world.service("b");
    world.service("lost", { annotations: { "metallb.io/address-pool": "none" } });
    world.service("dual", { spec: { ...DUAL_STACK, ipFamilyPolicy: "RequireDualStack" } });
    await world.lead();
    world.drop("b");
    world.service("new");
    await world.settle(0);
    expect(world.ip("new")).toBe("10.0.0.2");
  });
});

test("a Service that has its requested IP waits for its second one like any other", async () => {
  const world = oneAddress();
  world.pool("p", ["10.0.0.1/32", "fd00::1/128"]);
  for (const name of ["owner", "older"]) world.service(name, { spec: IPV6_ONLY });
  await world.lead();
  world.service("dual", { spec: { ...DUAL_STACK, loadBalancerIP: IP } });
  await world.settle();
  world.drop("owner");
  await world.settle();
  expect([world.ip("older"), world.ip("dual")]).toEqual(["fd00::1", IP]);
});

test.each<[string, (world: World) => unknown]>([
  ["nothing changes", () => {}],
  ["a namespace is added", ({ client }) => client.put(namespaces, { metadata: { name: "new" } })],
  [
    "their namespace keeps its labels",
    ({ client }) =>
      client.put(namespaces, { metadata: { name: "default", annotations: { a: "b" } } }),
  ],
])("refused Services cause no work if %s", async (_, step) => {
  const world = oneAddress("waiting");
  world.pool("q", ["10.1.0.1/32"]);
  const spec = { loadBalancerIP: "10.9.9.9", ports: [{ port: 80 }] };
  world.service("shares", { ...sharing(80), spec, ingress: [IP] });
  world.service("alone", { spec, ingress: ["10.1.0.1"] });
  await world.lead();
  await world.settle(5_000);
  const updates = (): Promise<string> =>
    world.metrics.registry.getSingleMetricAsString("metallb_k8s_client_updates_total");
  const before = await updates();
  step(world);
  await world.settle(50_000);
  expect(await updates()).toBe(before);
});

test("a pool counts an address that it had kept for a Service that is now deleted", async () => {
  const world = oneAddress("owner", "waiting");
  await world.lead();
  world.pool("p", ["10.9.0.1/32"]);
  await world.settle(10_000);
  world.drop("owner");
  await world.settle(5_000);
  expect([world.ip("waiting"), world.poolStatus("p").assignedIPv4]).toEqual(["10.9.0.1", 1]);
});

test.each([
  { spec: { loadBalancerIP: "10.1.0.1" } },
  { annotations: { "metallb.io/loadBalancerIPs": "10.1.0.1" } },
  { annotations: { "metallb.io/address-pool": "q" } },
])("a Service doesn't move for a request that it has just withdrawn: %j", async (request) => {
  const world = oneAddress();
  world.pool("q", ["10.1.0.1/32"]);
  world.service("owner", { ingress: ["10.1.0.1"] });
  world.service("a", { ...request, ingress: [IP] });
  await world.lead();
  await world.settle(5_000);

  world.change("a", ({ metadata, spec }) => {
    metadata.annotations = { [ANNOTATION]: "p" };
    delete spec.loadBalancerIP;
  });
  await world.settle(500);
  world.drop("owner");
  await world.settle(5_000);
  expect(world.ip("a")).toBe(IP);
});

test("a Service doesn't move to a pool that its new labels have just closed to it", async () => {
  const world = oneAddress();
  const serviceSelectors = [{ matchExpressions: [{ key: "at", operator: "DoesNotExist" }] }];
  world.pool("q", ["10.1.0.1/32"], { serviceAllocation: { serviceSelectors } });
  world.service("owner", { ingress: ["10.1.0.1"] });
  world.service("a", { annotations: { "metallb.io/address-pool": "q" }, ingress: [IP] });
  await world.lead();
  await world.settle(5_000);

  relabel(world, "a");
  world.drop("owner");
  await world.settle(60_000);
  expect(world.ip("a")).toBe(IP);
});
