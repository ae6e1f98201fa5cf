/** `simulate apply --prune`, and a Service that moves to another namespace. */
import { dump } from "js-yaml";
import { expect, test } from "vitest";
import { endpoints, resource } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { deployments, type KubeObject } from "../../lib/kube/objects.ts";
import { herald } from "../command-fake.ts";
import {
  CLUSTER,
  FOR_ALL_POOLS,
  IPS,
  judge,
  manifest,
  pool,
  run,
  stored,
} from "../simulate-change-fake.ts";

const PRUNE = "apply -f file --prune";
const CONFIGURATION = [pool("pool", "10.0.0.0/24"), FOR_ALL_POOLS];
const REQUEST = { [IPS]: "10.0.0.1" };

function withMetadata<T extends object>(object: T, more: object): T {
  return { ...object, metadata: { ...(object as Partial<KubeObject>).metadata, ...more } };
}

function inShop<T extends object>(object: T): T {
  return withMetadata(object, { namespace: "shop" });
}

/** The metadata with which Flux marks the objects of a Kustomization. */
function ownedBy(name: string): object {
  const prefix = "kustomize.toolkit.fluxcd.io";
  return { labels: { [`${prefix}/name`]: name, [`${prefix}/namespace`]: "flux" } };
}

/** A cluster whose pool belongs to "home", and whose Service default/web has this metadata. */
function clusterWith(ofWeb = ownedBy("home")): Pick<Snapshot, "pools" | "services"> {
  return {
    pools: [withMetadata(resource("pool", { addresses: ["10.0.0.0/24"] }), ownedBy("home"))],
    services: [withMetadata(stored("web", "10.0.0.1"), ofWeb)],
  };
}

test.each<[string, object[], unknown[]]>([
  [
    "a move that loses the IP",
    [inShop(manifest("web"))],
    [1, "error web ChangesAddress", "unknown web Assumption", "note web GetsAddress"],
  ],
  ["a copy", [manifest("web"), inShop(manifest("web"))], [0, "note web GetsAddress"]],
  [
    "another application with that name",
    [inShop(manifest("web", {}, { selector: { app: "wiki" } }))],
    [0, "note web GetsAddress"],
  ],
])("%s", async (_, objects, expected) => {
  expect(await judge(PRUNE, [...CONFIGURATION, ...objects], clusterWith())).toEqual(expected);
});

test("a move that keeps the IP assumes pods in the new namespace", async () => {
  const objects = [...CONFIGURATION, inShop(manifest("web", REQUEST))];
  const { code, out } = await run(PRUNE, objects, clusterWith());
  expect([code, out]).toEqual([2, expect.stringMatching(/shop\/web.*in its\s+new\s+namespace/s)]);
  expect(await run(`${PRUNE} --accept-assumptions`, objects, clusterWith())).toMatchObject({
    code: 0,
  });
});

test("a copy of another owner's Service is no move", async () => {
  const objects = [...CONFIGURATION, inShop(manifest("web"))];
  expect(await judge(PRUNE, objects, clusterWith(ownedBy("apps")))).toEqual([
    0,
    "note web GetsAddress",
  ]);
});

test("a possible move in files that show no owner is named as not checked", async () => {
  const objects = [...CONFIGURATION, inShop(manifest("web"))];
  const { services } = clusterWith();
  expect((await run(PRUNE, objects, { services })).out).toMatch(/files\s+replace\s+default\/web/);
  expect((await run(PRUNE, objects, clusterWith())).out).not.toMatch(/files\s+replace/);
});

test("a Helm release with the same name in another namespace is no move", async () => {
  const annotations = {
    "meta.helm.sh/release-name": "web",
    "meta.helm.sh/release-namespace": "default",
  };
  const labels = { "app.kubernetes.io/instance": "web" };
  const objects = [...CONFIGURATION, withMetadata(inShop(manifest("web")), { labels })];
  expect(await judge(PRUNE, objects, clusterWith({ annotations }))).toEqual([
    0,
    "note web GetsAddress",
  ]);
});

test("a rename is no move of a missing Service in another namespace", async () => {
  const { pools, services } = clusterWith();
  const inTwo = {
    pools,
    services: [...services, withMetadata(inShop(stored("web", "10.0.0.2")), ownedBy("home"))],
    endpointSlices: [endpoints("web", "node1"), inShop(endpoints("web", "node1"))],
  };
  const site = manifest("site", REQUEST, { selector: { app: "web" } });
  expect(await judge(PRUNE, [...CONFIGURATION, site], inTwo)).toEqual([
    0,
    "note site GetsAddress",
    "note web ReleasesAddress",
  ]);
});

test("another owner's Service in the new namespace hides no move", async () => {
  const { pools, services } = clusterWith();
  const other = withMetadata(inShop(stored("canary", "10.0.0.2")), ownedBy("apps"));
  const spec = { ...other.spec, selector: { app: "web" } };
  const cluster = { pools, services: [...services, { ...other, spec }] };
  const verdict = await judge(PRUNE, [...CONFIGURATION, inShop(manifest("web"))], cluster);
  expect(verdict.slice(0, 2)).toEqual([1, "error web ChangesAddress"]);
});

test("an object in the new namespace can show the owner", async () => {
  const metadata = { namespace: "shop", name: "cart" };
  const client = new FakeKubeClient();
  client.put<KubeObject>(deployments, { metadata: { ...metadata, ...ownedBy("apps") } });
  const deployment = { apiVersion: "apps/v1", kind: "Deployment", metadata };
  const objects = [...CONFIGURATION, inShop(manifest("web")), deployment];
  const files = { file: objects.map((each) => dump(each)).join("---\n") };
  const cluster = { ...CLUSTER, ...clusterWith(ownedBy("apps")) };
  expect(await herald(`simulate ${PRUNE}`, cluster, { client, files })).toMatchObject({
    code: 1,
    out: expect.stringContaining("Would be replaced by shop/web"),
  });
});
