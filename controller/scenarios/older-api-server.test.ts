import assert from "node:assert/strict";
import { test } from "vitest";
import type { KubeClient } from "../../lib/kube/client.ts";
import { World } from "./world-fake.ts";

/**
 * An API server before Kubernetes 1.29. It doesn't know the field `ipMode` in the status of a
 * Service, and drops it.
 */
function beforeIpMode(client: KubeClient): KubeClient {
  return new Proxy(client, {
    get(target, name): unknown {
      if (name === "patch") {
        return (...[type, object, patch, options]: Parameters<KubeClient["patch"]>) =>
          target.patch(type, object, withoutIpMode(patch), options);
      }
      const member: unknown = Reflect.get(target, name);
      return typeof member === "function" ? member.bind(target) : member;
    },
  });
}

function withoutIpMode(patch: object): object {
  return JSON.parse(
    JSON.stringify(patch, (key, value: unknown) => (key === "ipMode" ? undefined : value)),
  ) as object;
}

test("writes every Service only once if the API server drops ipMode", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.9"]);
  world.service("a");
  world.service("b");
  await world.lead({ client: beforeIpMode(world.client) });
  assert.deepEqual([world.ip("a"), world.ip("b")], ["10.0.0.1", "10.0.0.2"]);
  assert.deepEqual(world.get("a").status?.loadBalancer, { ingress: [{ ip: "10.0.0.1" }] });
  assert.equal(world.patches(), 2);
  const events = world.events("a").length;
  world.change("a", ({ metadata }) => {
    metadata.labels = { touched: "yes" };
  });
  world.pool("another", ["10.0.1.0/24"]);
  await world.settle(120_000);
  assert.equal(world.patches(), 2);
  assert.equal(world.events("a").length, events);
});

test("the mode that another program wrote is corrected where the API server knows it", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.9"]);
  world.service("a");
  await world.lead();
  world.change("a", ({ status }) => {
    (status ?? assert.fail()).loadBalancer?.ingress?.forEach((entry) => {
      entry.ipMode = "Proxy";
    });
  });
  await world.settle();
  assert.deepEqual(world.get("a").status?.loadBalancer, {
    ingress: [{ ip: "10.0.0.1", ipMode: "VIP" }],
  });
});
