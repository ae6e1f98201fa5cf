import { expect, test } from "vitest";
import { World } from "../scenarios/world-fake.ts";

async function seriesOf(world: World, prefix: string): Promise<string[]> {
  const lines = (await world.metrics.registry.metrics()).split("\n");
  return lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length));
}

test("the metrics count each pool by family, until the pool is deleted", async () => {
  const world = new World();
  world.pool("p", ["10.0.0.1-10.0.0.9", "fd00::1-fd00::4"]);
  world.pool("q", ["10.1.0.1/32"], { autoAssign: false });
  for (const name of ["a", "b"]) world.service(name);
  world.service("six", { spec: { clusterIPs: ["fd96::1"], ipFamilies: ["IPv6"] } });
  await world.lead();
  expect(await seriesOf(world, "metallb_allocator_")).toContain(
    'services_allocated_total{pool="q"} 0',
  );
  const autoAssign = (): Promise<string[]> => seriesOf(world, "herald_pool_auto_assign");
  expect(await autoAssign()).toEqual(['{pool="p"} 1', '{pool="q"} 0']);

  world.dropPool("q");
  await world.settle();
  expect(await autoAssign()).toEqual(['{pool="p"} 1']);
  expect(await seriesOf(world, "metallb_allocator_")).toEqual([
    'addresses_total{pool="p"} 13',
    'addresses_in_use_total{pool="p"} 3',
    'ipv4_addresses_total{pool="p"} 9',
    'ipv4_addresses_in_use_total{pool="p"} 2',
    'ipv6_addresses_total{pool="p"} 4',
    'ipv6_addresses_in_use_total{pool="p"} 1',
    'services_allocated_total{pool="p"} 3',
  ]);
});

test("a replica that is no longer active keeps no alert firing", async () => {
  const world = new World();
  const flags = (): Promise<string[]> => seriesOf(world, "metallb_k8s_client_config_");
  const controller = await world.lead();
  expect(await flags()).toEqual(["loaded_bool 1", "stale_bool 0"]);
  world.pool("p", ["x"]);
  await world.settle();
  expect(await flags()).toContain("stale_bool 1");

  await controller.stop();
  expect(await flags()).toContain("stale_bool 0");
  expect(await seriesOf(world, "metallb_allocator_")).toEqual([]);
});
