import { describe, expect, test } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import {
  type CustomResource,
  configurationStates,
  namespaces,
  pods,
  type Service,
} from "../../lib/kube/objects.ts";
import { DelayingClient, DuplicateDetectingClient } from "./delaying-client-fake.ts";
import { NAMESPACE, oneAddress, World } from "./world-fake.ts";

const BROKEN = new KubeError({ code: 500, reason: "InternalError", message: "etcd" });

describe("takeover", () => {
  test("in the middle of a conflict lets the Service give way whose change caused it", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.2"]);
    for (const [name, port] of [
      ["changed", 80],
      ["other", 81],
    ] as const) {
      world.service(name, {
        annotations: { "metallb.io/allow-shared-ip": "key" },
        spec: { ports: [{ port }] },
      });
    }
    const controller = await world.lead();
    world.change("changed", ({ spec }) => (spec.ports = [{ port: 81 }]));
    await world.settle(10_000);
    await controller.stop();
    await world.lead();
    await world.settle(60_000);
    expect([world.ip("changed"), world.ip("other")]).toEqual(["10.0.0.2", "10.0.0.1"]);
  });

  test("lists the pools again, so that a stale watch costs no Service its address", async () => {
    const world = new World();
    world.pool("old", ["10.0.0.1/32"]);
    const first = await world.lead();
    const client = new DuplicateDetectingClient(world);
    const standby = world.start({ client });
    await world.settle();
    client.delay("watch", "ipaddresspools");
    world.pool("new", ["10.0.1.0/24"], { autoAssign: false });
    world.service("web", { annotations: { "metallb.io/address-pool": "new" } });
    world.service("db");
    await world.settle();
    const shown = [world.ip("web"), world.ip("db")];
    expect(shown).toEqual(["10.0.1.0", "10.0.0.1"]);
    await first.stop();
    void standby.lead();
    await world.settle(5000);
    expect([world.ip("web"), world.ip("db")]).toEqual(shown);
    client.release();
    await world.settle(5000);
    expect([world.ip("web"), world.ip("db")]).toEqual(shown);
  });

  test("keeps no address for a Service that was deleted while the Services were read", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1/32"]);
    world.service("a", { ingress: ["10.0.0.1"] });
    const client = new DuplicateDetectingClient(world);
    const standby = world.start({ client });
    await world.settle();
    client.delay("list");
    void standby.lead();
    await world.settle();
    world.drop("a");
    await world.settle();
    client.release();
    world.service("b");
    await world.settle(10_000);
    expect([world.ip("b"), world.poolStatus("p").assignedIPv4]).toEqual(["10.0.0.1", 1]);
  });

  test("reads the Services again while its first list is still on its way", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    world.service("a");
    const client = new DuplicateDetectingClient(world);
    client.delay("list");
    const standby = world.start({ client });
    await world.settle();
    world.service("b", { ingress: ["10.0.0.1"] });
    void standby.lead();
    client.release();
    client.delay("watch");
    await world.settle();
    client.release();
    await world.settle();
    expect(client.duplicates).toEqual([]);
    expect([world.ip("a"), world.ip("b")]).toEqual(["10.0.0.2", "10.0.0.1"]);
  });

  test("on a bad configuration forgets nothing that its watch has not brought", async () => {
    const world = new World();
    world.pool("p", ["nonsense"]);
    world.service("a");
    const client = new DuplicateDetectingClient(world);
    const standby = world.start({ client });
    await world.settle();
    client.delay("watch");
    world.service("b", { ingress: ["10.0.0.1"] });
    void standby.lead();
    await world.settle();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    await world.settle();
    client.release();
    await world.settle();
    expect(client.duplicates).toEqual([]);
    expect([world.ip("a"), world.ip("b")]).toEqual(["10.0.0.2", "10.0.0.1"]);
  });
});

describe("an API server that refuses", () => {
  test("a conflict that has no newer version behind it is retried ever more slowly", async () => {
    const world = oneAddress("a");
    world.client.failNext({
      verb: "patch",
      plural: "services",
      times: 100_000,
      error: new KubeError({ code: 409, reason: "Conflict", message: "a webhook says no" }),
    });
    await world.lead();
    await world.settle(10_000);
    expect(world.patches()).toBeGreaterThan(5);
    expect(world.patches()).toBeLessThan(30);
  });

  test("waits as long as the API server asks", async () => {
    const world = oneAddress("a");
    world.client.failNext({
      verb: "patch",
      plural: "services",
      error: new KubeError({
        code: 429,
        reason: "TooManyRequests",
        message: "busy",
        retryAfterSeconds: 3,
      }),
    });
    await world.lead();
    await world.settle(1500);
    expect(world.patches()).toBe(1);
    await world.settle(2000);
    expect(world.ip("a")).toBe("10.0.0.1");
  });

  test("is tried again after many failures", async () => {
    const world = oneAddress("a", "b");
    await world.lead();
    world.client.failNext({ verb: "patch", plural: "services", times: 30, error: BROKEN });
    world.drop("a");
    await world.settle(300_000);
    expect(world.ip("b")).toBe("10.0.0.1");
  });

  test("gets no message longer than it takes", async () => {
    const world = oneAddress("a");
    world.service("b", { annotations: { "metallb.io/address-pool": "x".repeat(200_000) } });
    await world.lead();
    expect(world.condition("b")).toBe("False UnknownPool");
    expect(world.get("b").status?.conditions?.[0]?.message.length).toBeLessThan(8192);
    world.pool(
      "bad",
      Array.from({ length: 500 }, (_, index) => `${index}${"x".repeat(300)}`),
    );
    await world.settle();
    const state = world.client.peek<CustomResource>(configurationStates, {
      namespace: NAMESPACE,
      name: "controller",
    })?.status as { errorSummary: string; conditions: { message: string }[] };
    expect(state.errorSummary).toMatch(
      /^configuration error: IPAddressPool "bad": spec.addresses\[0\]/,
    );
    expect(state.conditions[0]?.message.length).toBeLessThan(8192);
  });
});

test.each([
  ["port", ({ spec }: Service) => (spec.ports = [{ port: 81 }])],
  [
    "key",
    ({ metadata }: Service) => (metadata.annotations = { "metallb.io/allow-shared-ip": "other" }),
  ],
  [
    "backend",
    ({ spec }: Service) =>
      Object.assign(spec, { externalTrafficPolicy: "Local", selector: { app: "x" } }),
  ],
] as const)(
  "a Service that takes another %s leaves a shared address, even if its peer changes",
  async (_what, edit) => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.2"]);
    for (const [name, port] of [
      ["wrong", 80],
      ["innocent", 81],
    ] as const) {
      world.service(name, {
        annotations: { "metallb.io/allow-shared-ip": "key" },
        spec: { ports: [{ port }] },
      });
    }
    await world.lead();
    world.change("wrong", edit);
    await world.settle(10_000);
    world.change("innocent", ({ spec }) => (spec.ports = [{ port: 81 }, { port: 82 }]));
    await world.settle(60_000);
    expect([world.ip("wrong"), world.ip("innocent")]).toEqual(["10.0.0.2", "10.0.0.1"]);
  },
);

describe("a request for an IP counts during the quiet period", () => {
  const request = { annotations: { "metallb.io/loadBalancerIPs": "10.0.0.1" } };

  async function start(...names: string[]): Promise<World> {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.2"]);
    for (const name of names) world.service(name);
    await world.lead();
    await world.settle(60_000);
    return world;
  }

  async function expectNextBefore(world: World, other: string): Promise<void> {
    await world.settle(5_000);
    expect([world.ip("next"), world.ip(other)]).toEqual(["10.0.0.1", "10.0.0.2"]);
  }

  test.each([0, 100, 2_000])("if the IP's owner is deleted %i ms later", async (gap) => {
    const world = await start("ingress", "next", "pending");
    world.change("next", ({ metadata }) => Object.assign(metadata, request));
    if (gap > 0) await world.settle(gap);
    world.drop("ingress");
    await expectNextBefore(world, "pending");
  });

  test("if its Service is new, and waits behind slow writes for other Services", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1/32"]);
    world.service("ingress", { ingress: ["10.0.0.1"] });
    world.service("pending");
    const client = new DelayingClient(world.client);
    await world.lead({ client });
    await world.settle(60_000);
    client.delay("patch", "services");
    for (let last = 1; last <= 40; last++) {
      world.service(`other-${last}`, { spec: { loadBalancerIP: `10.9.0.${last}` } });
    }
    await world.settle(100);
    world.service("next", { spec: { loadBalancerIP: "10.0.0.1" } });
    await world.settle(2_000);
    world.drop("ingress");
    await world.settle(100);
    client.release();
    await world.settle(5_000);
    expect(world.ip("next")).toBe("10.0.0.1");
  });

  test("if it's the last free IP, and another Service is created", async () => {
    const world = await start("ingress", "next");
    world.drop("ingress");
    world.change("next", ({ metadata }) => Object.assign(metadata, request));
    await world.settle(100);
    world.service("new");
    await expectNextBefore(world, "new");
  });

  test("after the controller's start", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.2"]);
    world.service("next", { ...request, ingress: ["10.0.0.2"] });
    world.service("pending");
    await world.lead();
    await expectNextBefore(world, "pending");
  });
});

describe("what lags or comes late", () => {
  test("a Service that is still queued keeps others off the address in its status", async () => {
    const world = oneAddress("first", "waiting", "copy");
    const client = new DuplicateDetectingClient(world);
    await world.lead({ client });
    // After a change by the user, Services that show an address wait for a second.
    world.change("copy", (service) => {
      service.metadata.labels = { restored: "true" };
      service.status = { loadBalancer: { ingress: [{ ip: "10.0.0.1" }] } };
    });
    world.drop("first");
    await world.settle(5000);
    expect(client.duplicates).toEqual([]);
    expect([world.ip("waiting"), world.ip("copy")].filter(Boolean)).toEqual(["10.0.0.1"]);
  });

  test("a change of the pools gives no address back that another Service has now", async () => {
    const world = oneAddress("former");
    const client = new DuplicateDetectingClient(world);
    await world.lead({ client });
    world.service("next");
    world.change("next", ({ metadata }) => (metadata.labels = { team: "red" }));
    world.pool("p", ["10.0.0.1/32"], {
      serviceAllocation: { serviceSelectors: [{ matchLabels: { team: "red" } }] },
    });
    await world.settle(29_000);
    client.delay("watch", "services");
    await world.settle(3_000);
    world.pool("else", ["10.5.0.1/32"], { autoAssign: false });
    await world.settle();
    client.release();
    await world.settle();
    expect([world.ip("former"), world.ip("next"), client.duplicates]).toEqual([
      undefined,
      "10.0.0.1",
      [],
    ]);
  });

  test("a namespace unknown so far is waited for where a pool selects namespaces", async () => {
    const world = new World();
    world.pool("plain", ["10.0.0.1/32"]);
    world.pool("reserved", ["10.9.0.1/32"], {
      serviceAllocation: { namespaceSelectors: [{ matchLabels: { team: "red" } }] },
    });
    world.client.remove(namespaces, { name: "default" });
    await world.lead();
    world.service("a");
    await world.settle();
    expect(world.ip("a")).toBeUndefined();
    world.client.put(namespaces, { metadata: { name: "default", labels: { team: "red" } } });
    await world.settle();
    expect(world.ip("a")).toBe("10.9.0.1");
  });

  test("says why an address is removed when its pool no longer admits the Service", async () => {
    const world = new World();
    world.pool("a", ["10.0.0.1/32"]);
    world.pool("b", ["10.1.0.1/32"]);
    world.service("x");
    await world.lead();
    world.pool("a", ["10.0.0.1/32"], { serviceAllocation: { namespaces: ["other"] } });
    await world.settle(40_000);
    expect(world.ip("x")).toBe("10.1.0.1");
    expect(world.events("x").join("\n")).toMatch(
      "ClearAssignment: Removed 10.0.0.1 from this Service. " +
        `Pool "a" can't be used by this Service: its serviceAllocation`,
    );
  });

  test("the ConfigurationState belongs to the ReplicaSet, so it outlives all pods", async () => {
    const world = oneAddress("a");
    const owner = { apiVersion: "apps/v1", kind: "ReplicaSet", name: "controller-1", uid: "u2" };
    const ownerReferences = [{ ...owner, controller: true, blockOwnerDeletion: true }];
    const metadata = { namespace: NAMESPACE, name: "me", uid: "u1", ownerReferences };
    world.client.put(pods, { metadata });
    await world.lead({ podName: "me" });
    const [state] = world.client.peekAll(configurationStates);
    expect(state?.metadata.ownerReferences).toEqual([owner]);
  });

  test("looks up the ConfigurationState's owner when needed, and works without one", async () => {
    const owners = (world: World): unknown =>
      world.client.peek<CustomResource>(configurationStates, {
        namespace: NAMESPACE,
        name: "controller",
      })?.metadata.ownerReferences;
    const world = oneAddress("a");
    world.client.put(pods, { metadata: { namespace: NAMESPACE, name: "me", uid: "u1" } });
    world.client.failNext({ verb: "get", plural: "pods", times: 2, error: BROKEN });
    await world.lead({ podName: "me" });
    expect(owners(world)).toEqual([{ apiVersion: "v1", kind: "Pod", name: "me", uid: "u1" }]);
    const other = oneAddress("a");
    await other.lead({ podName: "nobody" });
    expect(
      other.client.peek(configurationStates, { namespace: NAMESPACE, name: "controller" }),
    ).toBeDefined();
    expect(owners(other)).toBeUndefined();
  });
});
