/** The manifests of the GitOps guide, on a real API server. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { CHECKOUT, helm4Path } from "../../lab/programs.ts";
import { type ApiServer, startApiServer } from "../apiserver/api-server.ts";
import { pageBlocks } from "../lab/page-commands.ts";
import { GLOBAL, HERE, NAMESPACE, NAMESPACED } from "./fixtures.ts";
import { type Repository, syncWithArgoCd, syncWithFlux } from "./gitops-tools.ts";
import { LocalTerminal } from "./terminal.ts";

const REPOSITORY: Repository = new Map(
  pageBlocks(readFileSync(join(CHECKOUT, "docs/guides/gitops.md"), "utf8")).flatMap(
    ({ file, text }) => (file === undefined ? [] : [[file, text]]),
  ),
);

/** The commit before the switch. No pod runs, so MetalLB's webhook must not be required. */
const WITH_METALLB: Repository = new Map(
  [...REPOSITORY].map(([file, text]) => [
    file,
    text
      .replaceAll(/^.* # new\n/gm, "")
      .replaceAll(/\S+ # was /g, "")
      .replace(/^( +)speaker:/m, "$1crds: {validationFailurePolicy: Ignore}\n$&"),
  ]),
);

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
  {
    tool: "Flux",
    sync: syncWithFlux,
    installation: "clusters/home",
    switched: ["metallb/release", "herald/pools"],
  },
  {
    tool: "Argo CD",
    sync: syncWithArgoCd,
    installation: "apps/herald.yaml",
    switched: ["apps/metallb.yaml"],
  },
])("with the operations of $tool", ({ sync, installation, switched }) => {
  it("one sync installs Herald and a pool, and the next one changes nothing", async () => {
    await sync(shell, REPOSITORY, installation);
    expect(await read("ipaddresspools,l2advertisements,daemonsets", "name")).toBe(
      "first-pool first-pool herald-speaker",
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

  it("one commit switches from MetalLB, and keeps the pool", async () => {
    await shell.run(`kubectl create namespace ${NAMESPACE} || true`);
    const syncAll = async (repository: Repository): Promise<void> => {
      for (const path of switched) await sync(shell, repository, path);
    };
    await syncAll(WITH_METALLB);
    expect(await read("deployments,daemonsets", "name")).toBe("metallb-controller metallb-speaker");
    const pools = await read("ipaddresspools,l2advertisements", "uid");
    await syncAll(REPOSITORY);
    expect(await read("deployments,daemonsets", "name")).toBe(
      "metallb-herald-controller metallb-herald-speaker",
    );
    expect(await read("ipaddresspools,l2advertisements", "uid")).toBe(pools);
  });
});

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
