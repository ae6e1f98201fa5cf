/** Runs the current programs on objects that were recorded in a cluster with version 0.1.0. */

import { expect, onTestFinished, test } from "vitest";
import { herald } from "../../cli/command-fake.ts";
import { World } from "../../controller/scenarios/world-fake.ts";
import { originOf } from "../../lib/assignment/assignment-condition.ts";
import type { SnapshotLists } from "../../lib/diagnosis/cluster/snapshot.ts";
import { ipAddressPools, services } from "../../lib/kube/objects.ts";
import { objectName } from "../../speaker/main-thread/status/writers/status-objects.ts";
import { readSamples } from "./samples.ts";

const CLUSTER = readSamples<SnapshotLists>("0.1.0/cluster.yaml");

test("the plugin shows what has happened", async () => {
  const { out } = await herald("status --output json", CLUSTER);
  expect(JSON.parse(out)).toMatchObject({
    problems: [{ reason: "NodeDown", subject: { name: "node3" } }, { reason: "RequestRefused" }],
    services: [
      { service: "default/api", pool: "routed", bgp: [{ node: "node1" }, { node: "node2" }] },
      {
        service: "default/web",
        state: "reachable",
        layer2: { node: "node2" },
        history: [{ from: "node3", to: "node2", reason: "LeaderDead" }],
      },
    ],
    pools: [{ ipv4: { used: 1, free: 9 } }, { ipv4: { used: 1, free: 255 } }],
    sessions: [{ state: "Established" }, { state: "Established" }],
  });
});

test("the controller recognizes its assignments, and keeps them", async () => {
  expect(CLUSTER.services.map(originOf)).toEqual(["kept", "assigned"]);

  const world = new World();
  for (const pool of CLUSTER.pools) world.client.put(ipAddressPools, pool);
  for (const service of CLUSTER.services) world.client.put(services, service);
  const controller = await world.lead();
  onTestFinished(() => controller.stop());
  await world.settle(60_000);
  expect([world.ip("api"), world.ip("web")]).toEqual(["192.168.10.0", "172.20.250.10"]);
  expect(world.events("web")).toEqual([]);
});

test("a speaker finds its own statuses by their names", () => {
  const names = [...CLUSTER.l2Statuses, ...CLUSTER.bgpStatuses].map((each) => each.metadata.name);
  expect(names).toContain(objectName("l2", "node2", "default/web"));
  expect(names).toContain(objectName("bgp", "node2", "default/api"));
});
