/** MetalLB's release gets Herald's chart, and then its own again. No pod runs. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { helm4Path, programPath } from "../../lab/programs.ts";
import { advertisement, pool } from "../../lab/resources.ts";
import { type ApiServer, startApiServer } from "../apiserver/api-server.ts";
import { metalLbChart } from "../peers/metallb/installation.ts";
import { Release } from "../peers/metallb/release.ts";
import { GLOBAL, HERE, NAMESPACE, NAMESPACED } from "./fixtures.ts";
import { LocalTerminal } from "./terminal.ts";

/** FRR is on by default. Without pods, a webhook that must answer would refuse the pool. */
const DEFAULTS = { crds: { validationFailurePolicy: "Ignore" } };
/** A copy of all of MetalLB's values, with its ports, and with a name for its workloads. */
const COPIED = {
  ...(load(readFileSync(join(metalLbChart(), "values.yaml"), "utf8")) as object),
  crds: { enabled: true, ...DEFAULTS.crds },
  fullnameOverride: "metallb",
};

let server: ApiServer;
let shell: LocalTerminal;

beforeAll(async () => {
  // A webhook without endpoints then fails at once, and no packet goes to its cluster IP.
  server = await startApiServer({ serverArgs: ["--enable-aggregator-routing"] });
  shell = new LocalTerminal(server, programPath("helm"));
  await shell.run(`kubectl create namespace ${NAMESPACE}`);
});
afterAll(() => server?.stop());

beforeEach(() =>
  shell.run(`
    kubectl delete ${GLOBAL} --selector app.kubernetes.io/instance=metallb
    kubectl delete ${NAMESPACED},secrets ${HERE} --all --wait=false
    kubectl delete crds --all`),
);

it.each([
  { name: "Helm 3", tool: "helm upgrade", helm: () => programPath("helm"), values: COPIED },
  { name: "Helm 4", tool: "helm upgrade", helm: helm4Path, values: DEFAULTS },
  { name: "server-side apply", tool: "server-side apply", helm: helm4Path, values: COPIED },
] as const)(
  "replaces MetalLB, and is replaced by it, with $name",
  async ({ tool, helm, values }) => {
    const release = new Release(new LocalTerminal(server, helm()), tool, values);
    await release.deploy("metallb");
    await configure();
    const [objects, resources] = [await objectsOf("metallb"), await usersResources()];
    expect(await shell.run(`kubectl get daemonsets ${HERE} --output wide`)).toContain("frr");

    await release.deploy("herald");
    expect(await objectsOf("metallb")).toBe("");
    expect(await objectsOf("herald")).toMatch(/daemonset.apps\/metallb-herald-speaker/);
    expect(await usersResources()).toBe(resources);
    await writeCertificates("herald");
    await release.deploy("herald");

    await release.deploy("metallb");
    expect(await objectsOf("herald")).toBe("");
    expect(await objectsOf("metallb")).toBe(objects);
    expect(await usersResources()).toBe(resources);
  },
);

it("is refused for another release, and keeps the values of MetalLB's own", async () => {
  const values = { ...DEFAULTS, loadBalancerClass: "example.org/lb", nameOverride: "metallb" };
  await new Release(shell, "helm upgrade", values).deploy("metallb");
  for (const other of [`herald ${HERE}`, "metallb --namespace default"]) {
    await expect(shell.run(`helm upgrade --install ${other} charts/herald`)).rejects.toThrow(
      'upgrade its own release "metallb" to this chart',
    );
  }

  // This flag replaces Herald's defaults with MetalLB's.
  await shell.run(`helm upgrade metallb charts/herald ${HERE} --reuse-values`);
  expect(await shell.run(`kubectl get configmaps ${HERE} --output yaml`)).toContain("^docker");
  const args = await shell.run(`kubectl get daemonsets ${HERE} --output 'jsonpath={..args}'`);
  expect(args).toMatch(/^\["\/opt\/herald\/speaker.mjs"[^\]]*--lb-class=example.org\/lb[^\]]*\]$/);
});

async function configure(): Promise<void> {
  await shell.run(`
    kubectl wait --for=condition=Established --timeout=60s crds --all
    kubectl apply --filename - <<<'${pool("lan", ["192.0.2.0/24"])}${advertisement("lan")}'`);
  await writeCertificates("controller");
}

/** Does what a running controller does. Server-side apply can't remove another manager's fields. */
async function writeCertificates(manager: string): Promise<void> {
  const value = Buffer.from(`${server.certificateAuthority}\n${manager}`).toString("base64");
  for (const [object, webhook] of [
    ["validatingwebhookconfiguration/metallb-webhook-configuration", "/webhooks/0"],
    ["crd/bgppeers.metallb.io", "/spec/conversion/webhook"],
  ]) {
    const patch = JSON.stringify([{ op: "add", path: `${webhook}/clientConfig/caBundle`, value }]);
    await shell.run(`kubectl patch ${object} --field-manager ${manager} --type json -p '${patch}'`);
  }
}

function objectsOf(chart: "metallb" | "herald"): Promise<string> {
  const selector = `--selector app.kubernetes.io/name=${chart}`;
  return shell.run(`kubectl get ${NAMESPACED},${GLOBAL} ${HERE} ${selector} --output name`);
}

function usersResources(): Promise<string> {
  const output = "--output 'jsonpath={.items[*].metadata.uid} {.items[*].spec}'";
  return shell.run(`kubectl get ipaddresspools,l2advertisements ${HERE} ${output}`);
}
