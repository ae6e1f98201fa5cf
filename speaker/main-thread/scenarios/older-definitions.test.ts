import { afterEach, beforeEach, expect, test } from "vitest";
import { KubeError } from "../../../lib/kube/client.ts";
import { addService, Cluster } from "./cluster-fake.ts";

let cluster = new Cluster();
beforeEach(() => {
  cluster = new Cluster();
  cluster.api.failNext({
    plural: "servicel2statuses",
    times: Infinity,
    error: new KubeError({
      code: 404,
      reason: "NotFound",
      message: "the server could not find the requested resource",
    }),
  });
});
afterEach(async () => {
  const stops = [...cluster.speakers.values()].map((speaker) => speaker.stop());
  await cluster.clock.advance(2_000);
  await Promise.all(stops);
});

test("announces Services with the CRDs of MetalLB 0.13, which lack ServiceL2Status", async () => {
  const { api, clock } = cluster;
  addService(api, "svc1", "172.20.255.200");
  await cluster.start("node1", "node2", "node3");
  await clock.advance(20_000);
  expect(cluster.leaders("172.20.255.200")).toHaveLength(1);
});
