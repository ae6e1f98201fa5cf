import { expect, test, vi } from "vitest";
import { services } from "../../lib/kube/objects.ts";
import { Cluster, NAMESPACE } from "./cluster-fake.ts";
import { readAnnouncers, readWorkloads } from "./workloads.ts";

/** Reads what concerns node a among 100 other Services. Returns the selections of the lists. */
async function listsFor(prepare: (cluster: Cluster) => void): Promise<string[]> {
  const cluster = new Cluster();
  for (let index = 0; index < 100; index++) cluster.setService(`other${index}`, ["b2"]);
  cluster.setService("web", ["a1", "b1"]);
  prepare(cluster);
  const list = vi.spyOn(cluster.client, "list");
  const workloads = await readWorkloads(cluster.client, new Set("a"));
  await readAnnouncers(cluster.client, NAMESPACE, workloads.services);
  expect(workloads.services.map(({ metadata }) => metadata.name)).toContain("web");
  return list.mock.calls.map(([{ plural }, options]) => {
    return `${plural} ${options?.fieldSelector ?? options?.labelSelector ?? "all"}`;
  });
}

test("only the Services of the node's endpoints are read, and no status", async () => {
  expect(await listsFor(() => {})).toEqual(["endpointslices all", "services metadata.name=web"]);
});

test("statuses are read only for the node's Services with the policy Local", async () => {
  const lists = await listsFor(({ client }) => {
    for (const name of ["web", "other1"]) {
      const metadata = { namespace: "default", name };
      client.put(services, { metadata, spec: { externalTrafficPolicy: "Local" } });
    }
  });
  expect(lists.slice(2)).toEqual([
    "servicel2statuses metallb.io/service-name in (web)",
    "servicebgpstatuses metallb.io/service-name in (web)",
  ]);
});

test("one list replaces the requests if the node has a large share of all Services", async () => {
  const lists = await listsFor((cluster) => {
    for (let index = 0; index < 50; index++) cluster.setService(`other${index}`, ["a2"]);
  });
  expect(lists).toEqual(["endpointslices all", "services all"]);
});
