/**
 * Compares the objects that `simulate apply` expects after a change with those that a real API
 * server stores, for each tool that can have applied them.
 */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { changedSnapshot } from "../../cli/diagnosis/change/changed-snapshot.ts";
import { parseManifests } from "../../cli/input/manifests.ts";
import { CHECKOUT, programPath } from "../../lab/programs.ts";
import { readServiceAnnotations } from "../../lib/config/annotations.ts";
import { parseConfig } from "../../lib/config/parse-config.ts";
import { snapshotWith } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import type { KubeObject } from "../../lib/kube/objects.ts";
import { familyOf } from "../../lib/net/ip-address.ts";
import { type ApiServer, startApiServer } from "./api-server.ts";
import { whyNoApiServerOrHelm } from "./binaries.ts";

const FIRST = `
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: { name: NAME, namespace: metallb-system, labels: { test-gone: x, test-kept: x } }
spec:
  addresses: [10.0.0.0/28, 10.0.1.0/28]
  autoAssign: false
  serviceAllocation: { priority: 5, namespaces: [shop] }
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: { name: NAME, namespace: metallb-system }
spec: { ipAddressPools: [NAME], nodeSelectors: [{ matchLabels: { rack: a } }] }
---
apiVersion: v1
kind: Service
metadata:
  name: NAME
  namespace: default
  annotations: { metallb.io/address-pool: lan }
spec:
  type: LoadBalancer
  loadBalancerIP: 10.0.0.1
  externalTrafficPolicy: Local
  selector: { app: web, tier: front }
  ports: [{ name: a, port: 80 }, { name: b, port: 443 }]
---
apiVersion: v1
kind: Service
metadata: { name: NAME-dual, namespace: default }
spec: { type: LoadBalancer, ipFamilyPolicy: PreferDualStack, ports: [{ port: 80 }] }
---
apiVersion: v1
kind: Service
metadata: { name: NAME-single, namespace: default }
spec: { type: LoadBalancer, ipFamilyPolicy: PreferDualStack, ports: [{ port: 80 }] }
---
apiVersion: v1
kind: Namespace
metadata: { name: NAME, labels: { test-gone: x } }
---
apiVersion: v1
kind: Node
metadata: { name: NAME, labels: { test-gone: x, test-kept: x } }
`;

const SECOND = `
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: { name: NAME, namespace: metallb-system, labels: { test-kept: z } }
spec: { addresses: [10.0.0.0/28], serviceAllocation: { priority: 5 } }
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: { name: NAME, namespace: metallb-system }
spec: { ipAddressPools: [NAME] }
---
apiVersion: v1
kind: Service
metadata: { name: NAME, namespace: default }
spec:
  type: LoadBalancer
  ipFamilyPolicy: PreferDualStack
  selector: { app: web }
  ports: [{ name: a, port: 80 }]
---
apiVersion: v1
kind: Service
metadata: { name: NAME-dual, namespace: default }
spec: { type: LoadBalancer, ports: [{ port: 80 }] }
---
apiVersion: v1
kind: Service
metadata: { name: NAME-single, namespace: default }
spec: { type: LoadBalancer, ipFamilyPolicy: SingleStack, ports: [{ port: 80 }] }
---
apiVersion: v1
kind: Service
metadata: { name: NAME-new, namespace: default }
spec: { type: LoadBalancer, ipFamilies: [IPv6], ports: [{ port: 80 }] }
---
apiVersion: v1
kind: Namespace
metadata: { name: NAME }
---
apiVersion: v1
kind: Node
metadata: { name: NAME, labels: { test-kept: z } }
`;

/** What other writers do between the two versions. */
const EDITS = [
  "annotate service NAME metallb.io/allow-shared-ip=key",
  "label namespace NAME test-manual=x",
  "label node NAME test-kubelet=x --field-manager=kubelet",
  'patch ipaddresspool NAME -n metallb-system --type=merge -p {"spec":{"avoidBuggyIPs":true}}',
];

/** What Herald reads in the objects of one test. */
function heraldsViewOf(snapshot: Snapshot, name: string): unknown {
  const own = <T extends KubeObject>(objects: readonly T[]): T[] =>
    objects
      .filter(({ metadata }) => metadata.name.split("-")[0] === name)
      .toSorted((a, b) => a.metadata.name.localeCompare(b.metadata.name));
  const labeled = own([...snapshot.pools, ...snapshot.namespaces, ...snapshot.nodes]);
  return {
    config: parseConfig({
      pools: own(snapshot.pools),
      l2Advertisements: own(snapshot.l2Advertisements),
    }),
    labels: labeled.map(({ metadata: { labels = {} } }) =>
      Object.entries(labels)
        .filter(([key]) => key.startsWith("test-"))
        .sort(),
    ),
    services: own(snapshot.services).map(({ metadata, spec }) => ({
      annotations: readServiceAnnotations(metadata),
      families: spec.clusterIPs?.map(familyOf),
      ports: spec.ports?.map(({ port }) => port),
      isLocal: spec.externalTrafficPolicy === "Local",
      rest: [metadata.name, spec.type, spec.loadBalancerIP, spec.ipFamilyPolicy, spec.selector],
    })),
  };
}

const missing = whyNoApiServerOrHelm();

describe.skipIf(missing !== undefined)(
  `the objects after a change${missing === undefined ? "" : ` (${missing})`}`,
  () => {
    const folder = mkdtempSync(join(tmpdir(), "herald-applied-"));
    let server: ApiServer;

    async function kubectl(args: readonly string[], input = ""): Promise<string> {
      const { code, stdout, stderr } = await server.kubectl(args, { input });
      assert.equal(code, 0, stderr);
      return stdout;
    }

    async function helm(name: string, manifests: string, flags: readonly string[]): Promise<void> {
      const chart = join(folder, name);
      mkdirSync(join(chart, "templates"), { recursive: true });
      writeFileSync(join(chart, "Chart.yaml"), `{ apiVersion: v2, name: ${name}, version: 1.0.0 }`);
      writeFileSync(join(chart, "templates/all.yaml"), manifests);
      const args = ["upgrade", "--install", name, chart, `--kubeconfig=${server.kubeconfig}`];
      await promisify(execFile)(programPath("helm"), [...args, ...flags]);
    }

    async function readCluster(): Promise<Snapshot> {
      const kinds = "ipaddresspools,l2advertisements,services,namespaces,nodes";
      const list = await kubectl(["get", kinds, "-A", "-ojson", "--show-managed-fields"]);
      const all = Map.groupBy(JSON.parse(list).items as never[], ({ kind }) => kind as string);
      return snapshotWith({
        pools: all.get("IPAddressPool") ?? [],
        l2Advertisements: all.get("L2Advertisement") ?? [],
        services: all.get("Service") ?? [],
        namespaces: all.get("Namespace") ?? [],
        nodes: all.get("Node") ?? [],
      });
    }

    beforeAll(async () => {
      server = await startApiServer();
      await kubectl(["create", "namespace", "metallb-system"]);
      await kubectl(["create", "-f", join(CHECKOUT, "charts/herald/definitions/")]);
      await kubectl(["wait", "--for=condition=Established", "--timeout=4m", "crd", "--all"]);
    });
    afterAll(async () => {
      await server?.stop();
      rmSync(folder, { recursive: true, force: true });
    });

    test.each([
      ["clientside", "apply"],
      ["serverside", "apply --server-side"],
      ["flux", "apply --server-side --field-manager=kustomize-controller"],
      ["othertool", "apply --server-side --field-manager=terraform"],
      ["helm", "helm"],
    ])("are as predicted with %s", async (name, command) => {
      const named = (text: string): string => text.replaceAll("NAME", name);
      const apply = (manifests: string): Promise<unknown> =>
        command === "helm"
          ? helm(name, named(manifests), [])
          : kubectl([...command.split(" "), "-f", "-"], named(manifests));
      await apply(FIRST);
      for (const edit of EDITS) await kubectl(named(edit).split(" "));
      const before = await readCluster();
      const { manifests } = parseManifests([{ name, text: named(SECOND) }], "default");
      const predicted = changedSnapshot(before, { applied: manifests, deleted: [] }, [
        "IPv4",
        "IPv6",
      ]);

      await apply(SECOND);
      const actual = heraldsViewOf(await readCluster(), name);
      expect(actual).not.toEqual(heraldsViewOf(before, name));
      expect(heraldsViewOf(predicted, name)).toEqual(actual);
    });
  },
);
