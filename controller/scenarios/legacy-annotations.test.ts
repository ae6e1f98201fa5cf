/**
 * Annotations with MetalLB's former prefix: those of users, those next to a current one, and those
 * that MetalLB wrote.
 */
import { describe, expect, test } from "vitest";
import { ANNOTATION, World } from "./world-fake.ts";

const FORMER = "metallb.universe.tf/";
const FORMER_POOL = `${FORMER}ip-allocated-from-pool`;

describe("the pool that a former MetalLB wrote on a Service", () => {
  test("stays next to the current annotation, without a warning", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    world.service("owner", {
      annotations: { [FORMER_POOL]: "long-gone" },
      ingress: ["10.0.0.4"],
    });
    world.service("pending", {
      annotations: { [FORMER_POOL]: "long-gone" },
      spec: { loadBalancerIP: "192.0.2.1" },
    });
    await world.lead();
    expect(world.get("owner").metadata.annotations).toEqual({
      [ANNOTATION]: "p",
      [FORMER_POOL]: "long-gone",
    });
    expect(world.get("pending").metadata.annotations).toEqual({ [FORMER_POOL]: "long-gone" });
    expect([world.ip("owner"), world.patches()]).toEqual(["10.0.0.4", 2]);
    expect([
      world.events("owner"),
      world.events("pending").map((event) => event.split(":")[0]),
    ]).toEqual([[], ["AllocationFailed"]]);
  });

  test("causes no write to a Service that Herald doesn't manage", async () => {
    const world = new World();
    world.pool("p", ["10.0.0.1-10.0.0.9"]);
    world.service("s", { annotations: { [FORMER_POOL]: "p" }, spec: { type: "ClusterIP" } });
    world.service("foreign", {
      annotations: { [FORMER_POOL]: "p" },
      spec: { loadBalancerClass: "example.com/other" },
    });
    await world.lead();
    expect(world.patches()).toBe(0);
  });
});

test("a mistyped annotation is named on a Service, also when it comes later", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.9"]);
  world.service("s");
  await world.lead();
  world.change("s", ({ metadata }) => {
    metadata.annotations = {
      ...metadata.annotations,
      "metallb.io/loadBalancerIP": "10.0.0.5",
    };
  });
  await world.settle(5_000);
  const hint =
    "The annotation metallb.io/loadBalancerIP has no effect. " +
    "Did you mean metallb.io/loadBalancerIPs?";
  expect([
    world.ip("s"),
    world.events("s").at(-1),
    world.get("s").status?.conditions?.[0]?.message,
  ]).toEqual(["10.0.0.1", `UnknownAnnotation: ${hint}`, `10.0.0.1 from pool "p". ${hint}`]);
  world.change("s", ({ metadata }) => {
    delete metadata.annotations?.["metallb.io/loadBalancerIP"];
  });
  await world.settle(5_000);
  expect(world.get("s").status?.conditions?.[0]?.message).toBe('10.0.0.1 from pool "p"');
});
