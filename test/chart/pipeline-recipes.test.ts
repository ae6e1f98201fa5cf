/** The commands with which the GitOps guide checks a commit, with the real kustomize and Helm. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { herald } from "../../cli/command-fake.ts";
import { CHECKOUT, programPath } from "../../lab/programs.ts";
import { LAST_APPLIED_SPEC } from "../../lib/config/annotations.ts";
import { endpoints, resource, service } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import type { KubeObject } from "../../lib/kube/objects.ts";
import { CHART } from "../../scripts/chart-render.ts";
import { pageBlocks } from "../lab/page-commands.ts";

const BLOCKS = pageBlocks(readFileSync(join(CHECKOUT, "docs/guides/gitops.md"), "utf8"));
const SIMULATE = " | kubectl herald ";
const RECIPES = BLOCKS.flatMap(({ text }) => text.split("\n")).filter((line) =>
  line.includes(SIMULATE),
);
const RANGE = "192.168.1.240-192.168.1.250";
const OWN_CHART =
  `helm template herald ${CHART} --namespace metallb-system --kube-version 1.30 ` +
  "--set 'layer2Addresses={RANGE}'";

const inShop = <T extends KubeObject>(object: T): T => ({
  ...object,
  metadata: { ...object.metadata, namespace: "shop" },
});
const pool = resource("herald", { addresses: [RANGE] });
pool.metadata.annotations = { [LAST_APPLIED_SPEC]: JSON.stringify(pool.spec) };

const CLUSTER: Partial<Snapshot> = {
  pools: [pool],
  l2Advertisements: [resource("herald", { ipAddressPools: ["herald"] })].map((each) => ({
    ...each,
    metadata: { ...each.metadata, annotations: { [LAST_APPLIED_SPEC]: "{}" } },
  })),
  services: [inShop(service("shop", "192.168.1.240", { clusterIPs: ["10.96.0.1"] }))],
  endpointSlices: [inShop(endpoints("shop", "node1"))],
};

const directory = mkdtempSync(join(tmpdir(), "herald-recipes-"));
afterAll(() => rmSync(directory, { recursive: true }));

/** Runs a recipe with the guide's HelmRelease and a chart, and returns its exit code. */
async function check(recipe: string, { range = RANGE, app = "shop" } = {}): Promise<unknown> {
  const release = BLOCKS.find(({ file }) => file === "clusters/home/herald.yaml")?.text ?? "";
  const spec = { type: "LoadBalancer", selector: { app }, ports: [{ port: 80 }] };
  const files = {
    "infrastructure/herald/kustomization.yaml": "resources: [herald.yaml]",
    "infrastructure/herald/herald.yaml": release.replace(
      RANGE,
      recipe.includes("envsubst") ? "${LB_RANGE}" : range,
    ),
    "charts/shop/Chart.yaml": "{ apiVersion: v2, name: shop, version: 1.0.0 }",
    "charts/shop/templates/service.yaml": JSON.stringify(
      { apiVersion: "v1", kind: "Service", metadata: { name: "shop" }, spec },
      undefined,
      2,
    ),
  };
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
  const [render = "", words = ""] = recipe.split(SIMULATE);
  const script = render
    .replace("{RANGE}", `{${range}}`)
    .replace("flux envsubst --strict", `sed 's/\${LB_RANGE}/${range}/'`);
  const path = [dirname(programPath("helm")), dirname(programPath("kubectl")), process.env["PATH"]];
  const rendered = execFileSync("bash", ["-o", "pipefail", "-c", script], {
    cwd: directory,
    env: { PATH: path.join(delimiter), HOME: directory },
    encoding: "utf8",
  });
  return (await herald(words, CLUSTER, { files: { "-": rendered } })).code;
}

test("the guide has a recipe for kustomize, for Helm, and for Flux's variables", () => {
  expect(RECIPES).toHaveLength(3);
});

test.each([...RECIPES, `${OWN_CHART}${SIMULATE}simulate apply -f - --prune`])(
  "passes an unchanged repository, and stops a typo: %s",
  async (recipe) => {
    expect(await check(recipe)).toBe(0);
    const code = await check(recipe, { range: RANGE.replaceAll(".1.", ".11."), app: "shpo" });
    expect(code).toBe(recipe.includes("charts/shop") ? 2 : 1);
  },
);
