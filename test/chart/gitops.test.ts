/** The manifests of the GitOps guide, on a real API server. */
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { load } from "js-yaml";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { CHECKOUT, helm4Path } from "../../lab/programs.ts";
import { packageVersion } from "../../scripts/chart-render.ts";
import { type ApiServer, startApiServer } from "../apiserver/api-server.ts";
import { pageBlocks, SWITCH_PAGES } from "../lab/page-commands.ts";
import { metalLbChart } from "../peers/metallb/installation.ts";
import { compatibleChart } from "../peers/metallb/release.ts";
import { GLOBAL, HERE, NAMESPACE, NAMESPACED } from "./fixtures.ts";
import {
  applyApplication,
  type Repository,
  syncWithArgoCd,
  syncWithFlux,
  syncWithK3s,
} from "./gitops-tools.ts";
import { LocalTerminal, METALLB_ANNOUNCES, WITHOUT_PODS } from "./terminal.ts";

const KEEP_THEIRS = "1. Keep MetalLB's speakers";
const DELETE_THEIRS = "3. Delete MetalLB's speakers";
const REVERT = "Revert the commits";
const WITH_ARGO_CD = "Switch with Argo CD";
const BLOCKS = ["docs/guides/gitops.md", ...SWITCH_PAGES].flatMap((page) =>
  pageBlocks(readFileSync(join(CHECKOUT, page), "utf8")),
);

const REPOSITORY: Repository = new Map(
  BLOCKS.flatMap(({ file, text }) => (file === undefined ? [] : [[file, text]])),
);

/**
 * The repository as it was before the switch to Herald. No pod runs here, so MetalLB's webhook must
 * not be required.
 */
const WITH_METALLB = edited(REPOSITORY, (text) =>
  text
    .replaceAll(/^.* # new\n/gm, "")
    .replaceAll(/\S+ # was /g, "")
    .replace("# repo:", "repo:")
    .replace("prune: false", "prune: true")
    .replace(/^( +)speaker:/m, "$1crds: {validationFailurePolicy: Ignore}\n$&"),
);

const FLUX = { tool: "Flux", sync: syncWithFlux, path: "metallb/release" };
const ARGO_CD = { tool: "Argo CD", sync: syncWithArgoCd, path: "apps/metallb.yaml" };
const K3S = { tool: "k3s", sync: syncWithK3s, path: "manifests" };

type Tool = typeof ARGO_CD;

const ONLY_METALLB = "metallb-controller metallb-speaker";
const BOTH_SPEAKERS = "metallb-herald-speaker metallb-speaker";

let server: ApiServer;
let shell: LocalTerminal;

beforeAll(async () => {
  // A webhook without endpoints then fails at once, and no packet goes to its cluster IP.
  server = await startApiServer({ serverArgs: ["--enable-aggregator-routing"] });
  shell = new LocalTerminal(server, helm4Path());
});
afterAll(() => server?.stop());

// A namespace can't be deleted without the controller manager.
beforeEach(() =>
  shell.run(`
    kubectl delete ${GLOBAL} --selector app.kubernetes.io/instance --wait=false
    kubectl delete ${NAMESPACED},secrets ${HERE} --all --wait=false
    kubectl delete crds --all`),
);

describe.each([
  { ...FLUX, installation: "clusters/home" },
  { ...ARGO_CD, installation: "apps/herald.yaml" },
])("with the operations of $tool", ({ sync, installation }) => {
  test("one sync installs Herald with its range, and the next one changes nothing", async () => {
    await sync(shell, REPOSITORY, installation);
    expect(await workloads()).toBe("herald-controller herald-speaker");
    expect(await shell.run(`kubectl get deployments ${HERE} -o 'jsonpath={..args}'`)).toContain(
      '"--layer2-addresses=192.168.1.240-192.168.1.250"',
    );
    await actAsController();
    const all = `${NAMESPACED},${GLOBAL},crds,pods,secrets`;
    const versions = (): Promise<string> =>
      read(`${all} --selector app.kubernetes.io/name=herald`, "resourceVersion");
    const before = await versions();
    await sync(shell, REPOSITORY, installation);
    expect(await versions()).toBe(before);
    expect(await read("pods", "name")).toBe("");
  });
});

describe("the switch from MetalLB", () => {
  test.each([FLUX, K3S])("and its way back keep the pool with $tool", async (tool) => {
    const pools = await installMetalLb(tool);
    const [keepTheirs] = commandsBelow(KEEP_THEIRS);
    const [deleteTheirs] = commandsBelow(DELETE_THEIRS);

    await shell.run(keepTheirs);
    await tool.sync(shell, REPOSITORY, tool.path);
    expect(await workloads()).toBe(`metallb-herald-controller ${BOTH_SPEAKERS}`);
    await shell.run(deleteTheirs);

    await goBack(tool);
    expect(await poolIds()).toBe(pools);
  });

  test("keeps MetalLB until Herald has speakers with Argo CD, and has a way back", async () => {
    const pools = await installMetalLb(ARGO_CD);
    const metalLbs = (): Promise<string> =>
      read(`${NAMESPACED},${GLOBAL} --selector app.kubernetes.io/instance=metallb`, "uid");
    const before = (await metalLbs()).split(" ");
    const [showPruning, deleteTheirs] = commandsBelow(WITH_ARGO_CD);

    await applyApplication(shell, WITH_METALLB, ARGO_CD.path);
    expect(await shell.run(showPruning)).toBe("true");
    const first = edited(WITH_METALLB, (text) => text.replace("prune: true", "prune: false"));
    await applyApplication(shell, first, ARGO_CD.path);
    expect(await shell.run(showPruning)).toBe("false");
    // A reader who doesn't wait for the new chart must not lose MetalLB's controller.
    await expect(shell.run(deleteTheirs)).rejects.toThrow("not found");

    await syncWithArgoCd(shell, REPOSITORY, ARGO_CD.path);
    expect((await metalLbs()).split(" ")).toEqual(expect.arrayContaining(before));
    expect(await workloads()).toBe(`metallb-controller metallb-herald-controller ${BOTH_SPEAKERS}`);
    await shell.run(deleteTheirs);
    expect(await workloads()).toBe(`metallb-herald-controller ${BOTH_SPEAKERS}`);

    const last = edited(REPOSITORY, (text) => text.replace("prune: false", "prune: true"));
    await syncWithArgoCd(shell, last, ARGO_CD.path);
    expect(await workloads()).toBe("metallb-herald-controller metallb-herald-speaker");

    await goBack(ARGO_CD);
    expect(await poolIds()).toBe(pools);
  });

  test("can be canceled after a timeout in Flux, with or without remediation", async () => {
    const pools = await installMetalLb(FLUX);
    const speakers = await read("daemonsets", "uid");
    const [keepTheirs] = commandsBelow(KEEP_THEIRS);
    const [, deleteOurs] = commandsBelow(REVERT);

    for (const remediation of ["{retries: 1}", "{}", "{retries: 1, strategy: uninstall}"]) {
      const commit = edited(REPOSITORY, (text) =>
        text.replace(/^ {2}values:/m, `  upgrade: {remediation: ${remediation}}\n$&`),
      );
      await shell.run(keepTheirs);
      await syncWithFlux(shell, commit, "metallb/release", false);
      // Until the revert takes effect, MetalLB's speakers have no ServiceAccount to restart with.
      if (remediation === "{}") await expect(shell.run(deleteOurs)).rejects.toThrow("not found");
      await syncWithFlux(shell, WITH_METALLB, "metallb/release");
      await shell.run(afterAnnouncement(deleteOurs));
      expect(await workloads(), remediation).toBe(ONLY_METALLB);
      expect([await read("daemonsets", "uid"), await poolIds()]).toEqual([speakers, pools]);
    }
  });

  test("would lose the pool if Flux saw another name of the chart", async () => {
    await installMetalLb(FLUX);
    const commit = edited(REPOSITORY, (text) =>
      text.replace("/compat", "").replace("chart: metallb", "chart: herald"),
    );
    await syncWithFlux(shell, commit, "metallb/release");
    expect(await poolIds()).toBe("");
  });

  test("keeps the pool of a failed release in k3s, but only with the guide's policy", async () => {
    const pools = await installMetalLb(K3S);
    await shell.run(`! helm upgrade metallb ${metalLbChart()} ${HERE} --wait --timeout 1s`);
    await syncWithK3s(shell, WITH_METALLB, "manifests");
    expect(await poolIds()).toBe(pools);

    const byDefault = edited(WITH_METALLB, (text) => text.replace("failurePolicy: abort", ""));
    await syncWithK3s(shell, byDefault, "manifests");
    expect(await poolIds()).toBe("");
  });

  test("passes on the values of a wrapper chart, such as the guide's other ports", async () => {
    const wrapper = join(dirname(shell.kubeconfig), "wrapper");
    const dependencies = [{ name: "metallb", version: packageVersion() }];
    const chart = { apiVersion: "v2", name: "wrapper", version: "1.0.0", dependencies };
    mkdirSync(join(wrapper, "charts"), { recursive: true });
    writeFileSync(join(wrapper, "Chart.yaml"), JSON.stringify(chart));
    copyFileSync(compatibleChart(shell), join(wrapper, "charts/metallb.tgz"));
    const values = JSON.stringify({ metallb: load(REPOSITORY.get("other-ports.yaml") ?? "") });
    const rendered = await shell.run(`helm template metallb ${wrapper} --values -`, values);
    expect(rendered).toContain("--port=9130");
    expect(rendered).toContain("--health-probe-port=17473");
    expect(rendered).not.toContain("app.kubernetes.io/name: metallb");
  });
});

/** Installs MetalLB with a pool and an advertisement, and returns the UIDs of those two. */
async function installMetalLb(tool: Tool): Promise<string> {
  await shell.run(`kubectl create namespace ${NAMESPACE} || true`);
  await tool.sync(shell, WITH_METALLB, tool.path);
  await shell.run("kubectl apply --filename examples/pool.yaml");
  expect(await workloads()).toBe(ONLY_METALLB);
  return poolIds();
}

async function goBack({ sync, path }: Tool): Promise<void> {
  const [keepOurs, deleteOurs] = commandsBelow(REVERT);
  await shell.run(keepOurs);
  await sync(shell, WITH_METALLB, path);
  // No pod runs here, so no speaker of MetalLB has announced a Service.
  await expect(shell.run(deleteOurs)).rejects.toThrow(/^0$/m);
  expect(await workloads()).toBe(`metallb-controller ${BOTH_SPEAKERS}`);
  await shell.run(afterAnnouncement(deleteOurs));
  expect(await workloads()).toBe(ONLY_METALLB);
}

/** Makes a command behave as if a speaker of MetalLB had announced a Service. */
function afterAnnouncement(command: string): string {
  return command.replace("kubectl logs", METALLB_ANNOUNCES["kubectl logs"]);
}

function edited(repository: Repository, edit: (text: string) => string): Repository {
  return new Map([...repository].map(([file, text]) => [file, edit(text)]));
}

/** Returns the guide's first two commands under a heading. A missing one fails. */
function commandsBelow(heading: string): [string, string] {
  const [before = "false", after = "false"] = BLOCKS.filter(
    ({ language, headings }) => language === "sh" && headings.at(-1) === heading,
  ).map(({ text }) => text.replace("rollout status", WITHOUT_PODS["rollout status"]));
  return [before, after];
}

function workloads(): Promise<string> {
  return read("deployments,daemonsets", "name");
}

function poolIds(): Promise<string> {
  return read("ipaddresspools,l2advertisements", "uid");
}

/** A field of the metadata of all objects of these kinds. */
function read(kinds: string, field: string): Promise<string> {
  return shell.run(
    `kubectl get ${kinds} ${HERE} --output 'jsonpath={.items[*].metadata.${field}}'`,
  );
}

/** Writes the fields that a controller adds to the chart's objects. */
async function actAsController(): Promise<void> {
  const value = Buffer.from(server.certificateAuthority).toString("base64");
  const caBundle = [{ op: "add", path: "/webhooks/0/clientConfig/caBundle", value }];
  await shell.run(`
    kubectl patch validatingwebhookconfiguration metallb-webhook-configuration \\
      --type json --patch '${JSON.stringify(caBundle)}'
    kubectl patch secret metallb-webhook-cert ${HERE} --patch '{"data":{"tls.crt":"${value}"}}'`);
}
