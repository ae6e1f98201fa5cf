/**
 * Tests the switch from MetalLB and back: the Helm release "metallb" is upgraded to Herald's chart,
 * and then to MetalLB's again. The API server is real, but no pod runs.
 */
import { cpSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { load } from "js-yaml";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { helm4Path, newestMetalLbChart, programPath } from "../../lab/programs.ts";
import { advertisement, pool } from "../../lab/resources.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { type ApiServer, startApiServer } from "../apiserver/api-server.ts";
import { PageCommands, SWITCH_PAGES } from "../lab/page-commands.ts";
import { metalLbChart } from "../peers/metallb/installation.ts";
import { compatibleChart, Release } from "../peers/metallb/release.ts";
import { GLOBAL, HERE, NAMESPACE, NAMESPACED } from "./fixtures.ts";
import { LocalTerminal, METALLB_ANNOUNCES, WITHOUT_PODS } from "./terminal.ts";

/**
 * MetalLB's default values, which include FRR. Only the webhook is optional here, because no pod
 * answers it, and it would otherwise refuse the pool.
 */
const DEFAULTS = { crds: { validationFailurePolicy: "Ignore" } };
/** A copy of all of MetalLB's values, with its ports, and with a name for its workloads. */
const COPIED = {
  ...(load(readFileSync(join(metalLbChart(), "values.yaml"), "utf8")) as object),
  crds: { enabled: true, ...DEFAULTS.crds },
  fullnameOverride: "metallb",
};

const LAYER2 = pool("lan", ["192.0.2.0/24"]) + advertisement("lan");
const BGP = `
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: router, namespace: ${NAMESPACE}}
spec: {myASN: 64512, peerASN: 64513, peerAddress: 192.0.2.1, passwordSecret: {name: password}}
---
apiVersion: metallb.io/v1beta1
kind: BGPAdvertisement
metadata: {name: lan, namespace: ${NAMESPACE}}
---
apiVersion: metallb.io/v1beta1
kind: BFDProfile
metadata: {name: fast, namespace: ${NAMESPACE}}
---
apiVersion: metallb.io/v1beta1
kind: Community
metadata: {name: names, namespace: ${NAMESPACE}}
---
{apiVersion: v1, kind: Secret, metadata: {name: password, namespace: ${NAMESPACE}}}
`;
/** The templates of a user's own chart, which has MetalLB's chart as a dependency. */
const OWN_TEMPLATES = `${LAYER2}${BGP}
---
apiVersion: v1
kind: Service
metadata: {name: ingress, namespace: default}
spec: {type: LoadBalancer, ports: [{port: 80}]}
`;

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

const HELMS = [
  { name: "Helm 3", helm: () => programPath("helm") },
  { name: "Helm 4", helm: helm4Path },
] as const;

test.each([
  { ...HELMS[0], tool: "helm upgrade", values: DEFAULTS },
  { ...HELMS[1], tool: "helm upgrade", values: DEFAULTS },
  { name: "server-side apply", tool: "server-side apply", helm: helm4Path, values: COPIED },
] as const)(
  "replaces MetalLB, and is replaced by it, with $name",
  async ({ tool, helm, values }) => {
    const release = new Release(new LocalTerminal(server, helm()), tool, values);
    await release.deploy("metallb");
    await configure();
    const [objects, resources] = [await objectsOf("metallb"), await usersResources()];
    expect(await shell.run(`kubectl get daemonsets ${HERE} --output wide`)).toContain("frr");

    await release.keepSpeakers("metallb");
    await release.deploy("herald");
    expect(await objectsOf("metallb")).toBe("daemonset.apps/metallb-speaker\n");
    expect(await objectsOf("herald")).toMatch(/daemonset.apps\/metallb-herald-speaker/);
    await release.deleteSpeakers("metallb");
    expect(await usersResources()).toBe(resources);
    await writeCertificates("herald");
    await release.deploy("herald");

    await release.keepSpeakers("herald");
    await release.deploy("metallb");
    expect(await objectsOf("herald")).toBe("daemonset.apps/metallb-herald-speaker\n");
    expect(await objectsOf("metallb")).toBe(objects);
    expect(await usersResources()).toBe(resources);
  },
);

test("changes nothing until MetalLB's speakers are kept, and the ports differ", async () => {
  const speaker = { image: { repository: "mirror.example/announcer" } };
  const values = { ...COPIED, speaker, loadBalancerClass: "example.org/lb" };
  await new Release(shell, "helm upgrade", values).deploy("metallb");
  const objects = await objectsOf("metallb");
  const upgrade = `helm upgrade metallb charts/herald ${HERE}`;

  const refusal = await shell.run(`! ${upgrade} 2>&1`);
  expect([await objectsOf("metallb"), await objectsOf("herald")]).toEqual([objects, ""]);

  const [annotate, flags] = refusal.match(/^ {4}\S.*/gm) ?? [];
  const notes = await shell.run(`${annotate}\n${upgrade} ${flags}`);
  expect(notes).toContain(`kubectl -n ${NAMESPACE} delete daemonset metallb-speaker\n`);
  const args = await shell.run(
    `kubectl get daemonset metallb-herald-speaker ${HERE} --output 'jsonpath={..args}'`,
  );
  // FRR's metrics have the port 7473.
  expect(JSON.parse(args)).toEqual(
    expect.arrayContaining(["--port=7474", "--lb-class=example.org/lb"]),
  );
});

test("replaces the chart of MetalLB 0.16 with its defaults, and returns to it", async () => {
  const guide = openGuide(shell);
  await shell.run(
    `helm install metallb ${newestMetalLbChart()} ${HERE} --values -`,
    JSON.stringify(DEFAULTS),
  );
  await configure();
  const [objects, resources] = [await objectsOf("metallb"), await usersResources()];
  const daemonSets = (): Promise<string> =>
    shell.run(`kubectl get daemonsets ${HERE} --output 'jsonpath={.items[*].metadata.name}'`);
  expect(await daemonSets()).toBe("metallb-frr-k8s metallb-speaker");
  await writeFrrConfiguration("metallb-node1", []);

  // MetalLB 0.16 uses Herald's ports for metrics and health checks, so the chart refuses.
  await guide.run("1. Keep MetalLB's speakers");
  const refusal = await guide.run("2. Change the chart").catch(String);
  expect(refusal).toContain("the same host ports");
  const flags = /^ {4}--.*/m.exec(refusal)?.[0];
  await guide.run("2. Change the chart", (command) => `${command.trim()} ${flags}`);
  expect(await daemonSets()).toBe("metallb-herald-speaker metallb-speaker");
  const ports = async (name: string): Promise<string[]> => {
    const path = "{..containerPort} {..livenessProbe.httpGet.port}";
    const text = await shell.run(`kubectl get daemonset ${name} ${HERE} -o 'jsonpath=${path}'`);
    return text.split(" ");
  };
  const [theirs, ours] = [await ports("metallb-speaker"), await ports("metallb-herald-speaker")];
  expect(ours.filter((port) => theirs.includes(port))).toEqual([]);

  await guide.run("3. Delete MetalLB's speakers");
  await writeCertificates("herald");
  // No pod runs here, so no speaker of MetalLB has announced a Service.
  await expect(guide.run("After a complete switch")).rejects.toThrow(/^0$/m);
  expect(await daemonSets()).toContain("metallb-herald-speaker");
  await openGuide(shell, METALLB_ANNOUNCES).run("After a complete switch");
  expect(await daemonSets()).toBe("metallb-frr-k8s metallb-speaker");
  expect([await objectsOf("metallb"), await usersResources()]).toEqual([objects, resources]);
});

test("keeps frr-k8s while it has routers, and leads to the steps that work", async () => {
  await shell.run(
    `helm install metallb ${newestMetalLbChart()} ${HERE} --values -`,
    JSON.stringify(DEFAULTS),
  );
  await configure();
  await shell.run("kubectl apply --filename -", BGP);
  const uids = (): Promise<string> =>
    shell.run("kubectl get --filename - --output 'jsonpath={..uid}'", LAYER2 + BGP);
  const [objects, resources] = [await objectsOf("metallb"), await uids()];
  const charts = [compatibleChart(shell), ownChart(compatibleChart(shell), "")];
  const expectRefusal = async (message: RegExp): Promise<void> => {
    for (const chart of charts) {
      expect(await shell.run(`! helm upgrade metallb ${chart} ${HERE} 2>&1`)).toMatch(message);
    }
  };
  await openGuide(shell).run("1. Keep MetalLB's speakers");

  await expectRefusal(
    /would delete frr-k8s.* follow \S*guides\/migrate-from-metallb\.md#switch-step-by-step/,
  );
  await writeFrrConfiguration("metallb-node1", [{ asn: 64512 }]);
  await writeFrrConfiguration("metallb-imports", [{ asn: 64512 }]);
  const unread = /Herald doesn't read .*: metallb-system\/metallb-imports\./;
  await expectRefusal(unread);
  expect([await objectsOf("metallb"), await objectsOf("herald")]).toEqual([objects, ""]);

  const guide = new PageCommands(shell, SWITCH_PAGES, {
    ...WITHOUT_PODS,
    ...METALLB_ANNOUNCES,
    " --wait": "",
    "oci://REGISTRY/herald": "charts/herald",
  });
  onTestFinished(() => guide.close());
  await expect(guide.run("Switch step by step")).rejects.toThrow(unread);
  await guide.run("Undo the steps");
  expect(
    await shell.run(`kubectl get deployments ${HERE} --output 'jsonpath={..spec.replicas}'`),
  ).toBe("1 1");

  await shell.run(`kubectl delete frrconfiguration metallb-imports ${HERE}`);
  const flags = /^ {4}(--set .*)/m.exec(await guide.run("Switch step by step").catch(String))?.[1];
  await guide.run("Switch step by step", (step) => step.replace("--take-ownership", `$& ${flags}`));
  expect(await shell.run(`kubectl get daemonsets ${HERE} --output name`)).toBe(
    "daemonset.apps/herald-speaker\n",
  );
  expect(await uids()).toBe(resources);
  await shell.run(`helm uninstall herald ${HERE}`);
});

test("gets all of Herald's CRDs if the release doesn't install them", async () => {
  const guide = openGuide(shell);
  await shell.run(`
    helm template crds ${metalLbChart()}/charts/crds ${HERE} | kubectl apply --filename -`);
  const values = { crds: { enabled: false, ...DEFAULTS.crds } };
  await new Release(shell, "helm upgrade", values).deploy("metallb");
  await configure();
  const resources = await usersResources();

  await guide.run("Replace the CRDs yourself");
  await guide.run("Switch in place");
  await shell.run("kubectl diff --server-side --filename charts/herald/definitions/");
  expect(await usersResources()).toBe(resources);
});

test("is refused for another release, and works with MetalLB's defaults", async () => {
  const values = { ...DEFAULTS, loadBalancerClass: "example.org/lb", nameOverride: "metallb" };
  const release = new Release(shell, "helm upgrade", values);
  await release.deploy("metallb");
  for (const other of [`herald ${HERE}`, "metallb --namespace default"]) {
    await expect(shell.run(`helm upgrade --install ${other} charts/herald`)).rejects.toThrow(
      'upgrade its own release "metallb" to this chart',
    );
  }

  // This flag replaces Herald's defaults with MetalLB's, also the ports.
  const upgrade = `helm upgrade metallb charts/herald ${HERE} --reuse-values`;
  await release.keepSpeakers("metallb");
  await expect(shell.run(upgrade)).rejects.toThrow("the same host ports");
  await release.deleteSpeakers("metallb");
  await shell.run(upgrade);
  expect(await shell.run(`kubectl get configmaps ${HERE} --output yaml`)).toContain("^docker");
  const args = await shell.run(`kubectl get daemonsets ${HERE} --output 'jsonpath={..args}'`);
  expect(args).toMatch(/^\["\/opt\/herald\/speaker.mjs"[^\]]*--lb-class=example.org\/lb[^\]]*\]$/);
});

test.each(HELMS)("can be canceled with $name, also after --atomic has failed", async ({ helm }) => {
  const terminal = new LocalTerminal(server, helm());
  const chart = compatibleChart(terminal);
  // Without a garbage collector, the DaemonSet would keep its finalizer.
  const guide = openGuide(terminal, { " --cascade=orphan": "" });
  await new Release(terminal, "helm upgrade", DEFAULTS).deploy("metallb");
  await configure();
  const [objects, resources] = [await objectsOf("metallb"), await usersResources()];
  const speakers = (): Promise<string> =>
    shell.run(`kubectl get daemonset metallb-speaker ${HERE} --output 'jsonpath={..uid}'`);

  for (const change of [
    () => guide.run("2. Change the chart"),
    () => terminal.run(`! helm upgrade metallb ${chart} ${HERE} --atomic --timeout 1s`),
  ]) {
    const before = await speakers();
    await guide.run("1. Keep MetalLB's speakers");
    await change();
    expect(await speakers()).toBe(before);

    await guide.run("Cancel the switch");
    expect(await objectsOf("metallb")).toBe(objects);
    expect(await objectsOf("herald")).not.toMatch(/daemonset|deployment/);
    expect(await usersResources()).toBe(resources);
  }
});

test("has a way back after Helm has forgotten MetalLB's revision", async () => {
  const chart = compatibleChart(shell);
  const guide = openGuide(shell, {
    "metallb --repo https://metallb.github.io/metallb": metalLbChart(),
    "metallb-values.yaml": `- <<<'${JSON.stringify(DEFAULTS)}'`,
  });
  await new Release(shell, "helm upgrade", DEFAULTS).deploy("metallb");
  await configure();
  const [objects, resources] = [await objectsOf("metallb"), await usersResources()];
  await guide.run("Switch in place");
  await shell.run(`helm upgrade metallb ${chart} ${HERE} --history-max 2`);

  const heralds = await objectsOf("herald");
  await expect(guide.run("After a complete switch")).rejects.toThrow("release has no 1 version");
  expect(await objectsOf("herald")).toBe(heralds);

  await guide.run("Find MetalLB's last revision");
  expect(await objectsOf("herald")).toBe("daemonset.apps/metallb-herald-speaker\n");
  expect([await objectsOf("metallb"), await usersResources()]).toEqual([objects, resources]);
});

test.each(HELMS)(
  "keeps the resources of a user's chart with $name, also back",
  async ({ helm }) => {
    const terminal = new LocalTerminal(server, helm());
    const theirs = ownChart(metalLbChart());
    const guide = openGuide(terminal, {
      "metallb --repo https://metallb.github.io/metallb --version 0.15.2": theirs,
      "metallb-values.yaml": "/dev/null",
    });
    const upgrade = (chart: string): string => `helm upgrade --install metallb ${chart} ${HERE}`;
    onTestFinished(async () => void (await shell.run("kubectl delete service ingress")));
    // Helm can create resources only after their CRDs.
    await terminal.run(`${upgrade(ownChart(metalLbChart(), ""))}
    kubectl wait --for=condition=Established --timeout=60s crds --all
    ${upgrade(theirs)}`);
    const uids = (): Promise<string> =>
      shell.run("kubectl get --filename - --output 'jsonpath={..uid}'", OWN_TEMPLATES);
    const [objects, resources] = [await objectsOf("metallb"), await uids()];
    await guide.run("1. Keep MetalLB's speakers");

    // Herald's chart can replace the dependency, unless the resources are in Bitnami's value.
    const dryRun = `${upgrade(ownChart(compatibleChart(terminal)))} --dry-run=server`;
    await terminal.run(dryRun);
    await expect(terminal.run(`${dryRun} --set metallb.extraDeploy={pool}`)).rejects.toThrow(
      "kubectl annotate ipaddresspool.metallb.io/lan",
    );

    const refusal = await guide.run("2. Change the chart").catch(String);
    expect([await objectsOf("metallb"), await objectsOf("herald")]).toEqual([objects, ""]);
    await shell.run(refusal.match(/^ {4}kubectl .*/gm)?.join("\n") ?? expect.fail(refusal));
    await guide.run("Switch in place");
    expect([await objectsOf("metallb"), await uids()]).toEqual(["", resources]);

    await guide.run("Find MetalLB's last revision");
    expect([await objectsOf("metallb"), await objectsOf("herald")]).toEqual([objects, ""]);
    expect(await uids()).toBe(resources);
  },
);

test("refuses to delete the release's CRDs or namespace, or to let Argo CD prune", async () => {
  await new Release(shell, "helm upgrade", DEFAULTS).deploy("metallb");
  const owner = `meta.helm.sh/release-name=metallb meta.helm.sh/release-namespace=${NAMESPACE}`;
  const refusal = await shell.run(`
    kubectl wait --for=condition=Established --timeout=60s crds --all
    kubectl annotate namespace ${NAMESPACE} ${owner}
    ! helm upgrade metallb charts/herald ${HERE} --set crds.enabled=false 2>&1
    kubectl annotate namespace ${NAMESPACE} meta.helm.sh/release-name-`);
  expect(refusal).toContain(`kubectl annotate namespace/${NAMESPACE} --overwrite`);
  expect(refusal).toContain("apiextensions.k8s.io/ipaddresspools.metallb.io --overwrite");
  await expect(shell.run("helm template charts/herald --set extraDeploy={pool}")).rejects.toThrow(
    "would delete its resources",
  );
});

test("leaves CRDs that a release of another name can take over", async () => {
  const helm4 = new LocalTerminal(server, helm4Path());
  await new Release(helm4, "helm upgrade", {}).deploy("herald");
  await configure();
  const resources = await usersResources();
  await helm4.run(`
    helm uninstall metallb ${HERE}
    helm install herald charts/herald ${HERE} --take-ownership --force-conflicts
    helm upgrade herald charts/herald ${HERE}
    helm uninstall herald ${HERE}`);
  expect(await usersResources()).toBe(resources);
});

/** Opens the migration guide, to run its commands. Its rollback goes to the first revision. */
function openGuide(terminal: LocalTerminal, more: Record<string, string> = {}): PageCommands {
  const guide = new PageCommands(terminal, SWITCH_PAGES, {
    ...WITHOUT_PODS,
    "helm pull": "tar --extract --file",
    [`--version ${heraldVersion} --untar --untardir`]: "--directory",
    "oci://REGISTRY/compat/metallb": compatibleChart(terminal),
    REVISION: "1",
    ...more,
  });
  onTestFinished(() => guide.close());
  return guide;
}

/** Writes a chart that depends on another one, and returns its directory. */
function ownChart(dependency: string, templates = OWN_TEMPLATES): string {
  const folder = mkdtempSync(join(dirname(server.kubeconfig), "own-"));
  // Without this list, Helm would install frr-k8s whatever the values say.
  const dependencies = [{ name: "metallb", version: ">=0.0.0-0" }];
  const chart = { apiVersion: "v2", name: "metallb", version: "1.0.0", dependencies };
  cpSync(dependency, join(folder, "charts", basename(dependency)), { recursive: true });
  mkdirSync(join(folder, "templates"));
  writeFileSync(join(folder, "Chart.yaml"), JSON.stringify(chart));
  writeFileSync(join(folder, "values.yaml"), JSON.stringify({ metallb: DEFAULTS }));
  writeFileSync(join(folder, "templates/own.yaml"), templates);
  return folder;
}

async function configure(): Promise<void> {
  await shell.run(`
    kubectl wait --for=condition=Established --timeout=60s crds --all
    kubectl apply --filename - <<<'${LAYER2}'`);
  await writeCertificates("controller");
}

/** Writes an FRRConfiguration for node1, as its speaker or a user does. Its webhook has no pod. */
async function writeFrrConfiguration(name: string, routers: readonly object[]): Promise<void> {
  const type = { apiVersion: "frrk8s.metallb.io/v1beta1", kind: "FRRConfiguration" };
  const webhook = "validatingwebhookconfiguration/frr-k8s-validating-webhook-configuration";
  const nodeSelector = { matchLabels: { "kubernetes.io/hostname": "node1" } };
  await shell.run(
    `kubectl delete ${webhook} --ignore-not-found; kubectl create ${HERE} --filename -`,
    JSON.stringify({ ...type, metadata: { name }, spec: { nodeSelector, bgp: { routers } } }),
  );
}

/**
 * Writes the webhooks' CA bundles, as a running controller does. A later server-side apply can't
 * remove these fields, because they have another field manager.
 */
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
