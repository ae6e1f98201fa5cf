/** Follows the example in docs/contributing/address-assignment.md, step by step. */
import { expect, test } from "vitest";
import { World } from "./world-fake.ts";

test("the controller does what the example says", async () => {
  const world = new World();
  /** Lets `ms` pass, and returns each Service's IP, or else its condition. */
  const after = async (ms: number, ...names: string[]): Promise<unknown[]> => {
    await world.settle(ms);
    return names.map((name) => world.ip(name) ?? world.condition(name));
  };
  const dns = (protocol: "TCP" | "UDP"): Parameters<World["service"]>[1] => ({
    annotations: { "metallb.io/allow-shared-ip": "dns" },
    spec: { ports: [{ protocol, port: 53 }] },
  });
  world.pool("only", ["192.0.2.10-192.0.2.12"]);
  await world.lead();

  world.service("web");
  expect(await after(3_000, "web")).toEqual(["192.0.2.10"]);
  world.service("dns-tcp", dns("TCP"));
  world.service("dns-udp", dns("UDP"));
  expect(await after(3_000, "dns-tcp", "dns-udp")).toEqual(["192.0.2.11", "192.0.2.11"]);
  world.service("shop");
  world.service("blog");
  expect(await after(3_000, "shop", "blog")).toEqual(["192.0.2.12", "False NoFreeAddress"]);
  world.service("mail", { annotations: { "metallb.io/loadBalancerIPs": "192.0.2.10" } });
  expect(await after(3_000, "mail")).toEqual(["False AddressInUse"]);
  world.drop("web");
  expect(await after(3_000, "mail", "blog")).toEqual(["192.0.2.10", "False NoFreeAddress"]);
  world.change("shop", ({ spec }) => (spec.type = "ClusterIP"));
  expect(await after(3_000, "blog")).toEqual(["192.0.2.12"]);

  world.pool("only", ["192.0.2.10-192.0.2.11", "192.0.2.20/32"]);
  await world.settle(3_000);
  expect(world.condition("blog")).toContain("RequestRefused");
  world.service("wiki");
  expect(await after(25_000, "blog", "wiki")).toEqual(["192.0.2.12", "False NoFreeAddress"]);
  expect(await after(4_000, "blog", "wiki")).toEqual(["192.0.2.20", "False NoFreeAddress"]);
  expect(world.events("blog").join()).toContain("ClearAssignment");
  await world.settle(600_000);
  world.pool("only", ["192.0.2.10-192.0.2.12", "192.0.2.20/32"]);
  expect(await after(3_000, "blog", "wiki")).toEqual(["192.0.2.12", "192.0.2.20"]);
});
