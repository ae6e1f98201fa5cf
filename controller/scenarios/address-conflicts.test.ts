import { describe, expect, test } from "vitest";
import { gainedAddressOf } from "../../lib/config/service-conditions.ts";
import { KubeError } from "../../lib/kube/client.ts";
import { pods, services, speakerStatuses } from "../../lib/kube/objects.ts";
import { WRITER_LABEL } from "../../lib/status/speaker-status.ts";
import { DUAL_STACK, IPV6_ONLY, NAMESPACE, World } from "./world-fake.ts";

const MAC = "02:00:00:00:00:09";

/** Services in a pool with 10 addresses. */
async function cluster(...names: string[]): Promise<World> {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.10"]);
  for (const name of names) world.service(name);
  await world.lead();
  return world;
}

/** A speaker reports that another machine has the address of the Service. */
async function conflict(
  world: World,
  name: string,
  { address = world.ip(name) ?? "", mac = MAC } = {},
): Promise<void> {
  world.client.put(speakerStatuses, {
    metadata: { namespace: NAMESPACE, name: "node1" },
    status: { addressConflicts: [{ address, mac }] },
  });
  await world.settle();
}

/** Sets the Service's condition Announced to True and back, as after a brief announcement. */
async function announce(world: World, name: string): Promise<void> {
  for (const status of ["True", "False"] as const) {
    await world.settle(2000);
    world.change(name, (service) => {
      const conditions = service.status?.conditions?.map((each) =>
        each.type === "metallb.io/Announced"
          ? { ...each, status, lastTransitionTime: new Date(world.clock.wallMs()).toISOString() }
          : each,
      );
      service.status = { ...service.status, ...(conditions && { conditions }) };
    });
  }
}

test("moves a new Service to the next address after a conflict, and reports it", async () => {
  const world = await cluster("a");
  await conflict(world, "a");
  expect(world.ip("a")).toBe("10.0.0.2");
  expect(world.events("a")).toContain(
    "ClearAssignment: Removed 10.0.0.1 from this Service. " +
      `The MAC address ${MAC} answers ARP or NDP for it, so another machine may use it. ` +
      "The condition metallb.io/AddressAssigned shows what the Service has now.",
  );
  world.service("b");
  await world.settle();
  expect(world.ip("b")).toBe("10.0.0.3");
});

test("a new Service that keeps another machine's IP takes one that becomes free", async () => {
  const world = await cluster("old", "a");
  world.pool("p", ["10.0.0.1-10.0.0.2"]);
  await world.settle(2_000);
  await conflict(world, "a");
  expect(world.ip("a")).toBe("10.0.0.2");
  world.drop("old");
  await world.settle();
  expect(world.ip("a")).toBe("10.0.0.1");
});

test("never moves a Service that a node has announced, also after a restart", async () => {
  const world = await cluster("a");
  await announce(world, "a");
  await conflict(world, "a");
  await world.lead();
  expect(world.ip("a")).toBe("10.0.0.1");
});

test("never moves a Service that had its address before Herald", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.10"]);
  world.service("a", { ingress: ["10.0.0.1"] });
  await world.lead();
  await conflict(world, "a");
  expect(world.ip("a")).toBe("10.0.0.1");
});

test("never moves a Service that requests this address", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.10"]);
  world.service("a", { annotations: { "metallb.io/loadBalancerIPs": "10.0.0.1" } });
  await world.lead();
  await conflict(world, "a");
  expect(world.ip("a")).toBe("10.0.0.1");
});

test("moves it too if the report came while no controller ran", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.10"]);
  world.service("a");
  const controller = await world.lead();
  await controller.stop();
  await conflict(world, "a");
  expect(world.ip("a")).toBe("10.0.0.1");
  await world.lead();
  expect(world.ip("a")).toBe("10.0.0.2");
});

test("avoids at most three addresses per machine, and stays if none is better", async () => {
  const world = await cluster("a");
  for (let index = 0; index < 6; index++) await conflict(world, "a");
  expect(world.ip("a")).toBe("10.0.0.4");
  for (let index = 0; index < 20; index++) {
    await conflict(world, "a", { mac: `02:00:00:00:01:${10 + index}` });
  }
  expect(world.ip("a")).toBe("10.0.0.10");
  // The avoided addresses are still there for Services that need one.
  for (let index = 0; index < 9; index++) world.service(`more${index}`);
  await world.settle(4000);
  expect(
    new Set(world.client.peekAll(services).map(({ metadata }) => world.ip(metadata.name))).size,
  ).toBe(10);
});

test("shares a conflicting address if the pool has no other", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1/32"]);
  const shares = { "metallb.io/allow-shared-ip": "k" };
  world.service("a", { annotations: shares, spec: { ports: [{ port: 80 }] } });
  await world.lead();
  await conflict(world, "a");
  world.service("b", { annotations: shares, spec: { ports: [{ port: 443 }] } });
  await world.settle();
  expect([world.ip("b"), world.condition("b")]).toEqual(["10.0.0.1", "True Assigned"]);
});

test("never takes the address of a pool that has an error since before the start", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.10"]);
  world.service("a");
  await (await world.lead()).stop();
  world.pool("p", ["10.0.0.1-10.0.0.10", "x"]);
  await world.lead();
  await conflict(world, "a");
  expect(world.ip("a")).toBe("10.0.0.1");
});

test("works without the CRD SpeakerStatus, and stays connected", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.10"]);
  world.service("a");
  world.client.failNext({
    verb: "list",
    plural: "speakerstatuses",
    times: Infinity,
    error: new KubeError({ code: 404, reason: "NotFound", message: "no such resource" }),
  });
  await world.lead();
  await world.settle(10_000);
  expect(world.ip("a")).toBe("10.0.0.1");
  expect(await world.metrics.registry.getSingleMetricAsString("herald_api_fresh")).toMatch(
    /^herald_api_fresh 1$/m,
  );
});

test("never reads events, which any tenant can write about any Service", async () => {
  const world = await cluster("a");
  await conflict(world, "a");
  const calls = world.client.calls.filter(({ plural }) => plural === "events");
  expect(new Set(calls.map(({ verb }) => verb))).toEqual(new Set(["create"]));
});

test("doesn't blame the machine when the user requests another address", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.10"]);
  world.service("a", { annotations: { "metallb.io/loadBalancerIPs": "10.0.0.1" } });
  await world.lead();
  await conflict(world, "a");
  world.change(
    "a",
    ({ metadata }) =>
      (metadata.annotations = {
        ...metadata.annotations,
        "metallb.io/loadBalancerIPs": "10.0.0.5",
      }),
  );
  await world.settle(4_000);
  expect(world.ip("a")).toBe("10.0.0.5");
  expect(world.events("a").filter((event) => event.startsWith("ClearAssignment"))).toEqual([]);
});

test("moves all new Services that share the address", async () => {
  const world = await cluster();
  for (const name of ["a", "b"]) {
    world.service(name, { annotations: { "metallb.io/allow-shared-ip": "k" } });
  }
  await world.settle();
  await conflict(world, "a");
  expect([world.ip("a"), world.ip("b")]).toEqual(["10.0.0.2", "10.0.0.2"]);
});

describe("the address that an announced Service gains", () => {
  async function gaining(request?: string, range = "fd00::1-fd00::9"): Promise<World> {
    const world = await cluster();
    const annotations = request === undefined ? {} : { "metallb.io/loadBalancerIPs": request };
    world.service("a", { spec: DUAL_STACK, annotations });
    await announce(world, "a");
    world.pool("p", ["10.0.0.1-10.0.0.10", range]);
    await world.settle();
    expect([world.ip("a"), gainedAddressOf(world.get("a"))]).toEqual([
      "10.0.0.1,fd00::1",
      "fd00::1",
    ]);
    return world;
  }

  test.each([
    ["nothing", undefined, "fd00::2"],
    ["the first", "10.0.0.1", "fd00::2"],
    ["both", "10.0.0.1,fd00::1", "fd00::1"],
  ])("after a conflict, if the Service requests %s", async (_, request, expected) => {
    const world = await gaining(request);
    await conflict(world, "a", { address: "fd00::1" });
    expect(world.ip("a")).toBe(`10.0.0.1,${expected}`);
    expect(gainedAddressOf(world.get("a"))).toBe(expected);
  });

  test("is replaced as soon as another becomes free", async () => {
    const world = await gaining(undefined, "fd00::1-fd00::2");
    world.service("other", { spec: IPV6_ONLY });
    await world.settle(2_000);
    await conflict(world, "a", { address: "fd00::1" });
    expect(world.ip("a")).toBe("10.0.0.1,fd00::1");
    world.drop("other");
    await world.settle();
    expect(world.ip("a")).toBe("10.0.0.1,fd00::2");
  });

  test("stays apart from the first if the pool has no other", async () => {
    const world = await gaining(undefined, "fd00::1/128");
    await conflict(world, "a", { address: "fd00::1" });
    expect([world.ip("a"), gainedAddressOf(world.get("a"))]).toEqual([
      "10.0.0.1,fd00::1",
      "fd00::1",
    ]);
  });

  test("doesn't make the first replaceable", async () => {
    const world = await gaining();
    await conflict(world, "a", { address: "10.0.0.1" });
    expect(world.ip("a")).toBe("10.0.0.1,fd00::1");
  });

  test("is never replaced once it has passed the check", async () => {
    const world = await gaining();
    world.client.put(speakerStatuses, {
      metadata: { namespace: NAMESPACE, name: "node1" },
      status: { checkedAddresses: ["fd00::1"] },
    });
    await world.settle();
    await conflict(world, "a", { address: "fd00::1" });
    expect([world.ip("a"), gainedAddressOf(world.get("a"))]).toEqual([
      "10.0.0.1,fd00::1",
      undefined,
    ]);
  });
});

test("a conflict counts only while the pod that has reported it exists", async () => {
  const world = await cluster("web");
  const address = world.ip("web");
  const metadata = { namespace: NAMESPACE, name: "node1" };
  const { uid = "" } = world.client.put(pods, { metadata }).metadata;
  const reportBy = async (writer: string): Promise<void> => {
    world.client.put(speakerStatuses, {
      metadata: { ...metadata, labels: { [WRITER_LABEL]: writer } },
      status: { addressConflicts: [{ address, mac: MAC }] },
    });
    await world.settle();
  };
  await reportBy("gone");
  expect(world.ip("web")).toBe(address);
  await reportBy(uid);
  expect(world.ip("web")).not.toBe(address);
});
