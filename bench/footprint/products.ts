/** The installations that the benchmark compares, and what each needs to run in the lab. */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { labFolder } from "../../lab/cluster/state.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { type Lab, poll } from "../../lab/lab.ts";
import { cacheFolder, LabUnavailable } from "../../lab/programs.ts";
import { CHART } from "../../scripts/chart-render.ts";
import { metalLbImages, metalLbVersion } from "../../test/peers/metallb/images.ts";
import { metalLbChart } from "../../test/peers/metallb/installation.ts";
import { HERALD, METALLB_DEFAULT, METALLB_WITHOUT_FRR } from "./cases.ts";

/** One of the two programs that both Herald and MetalLB consist of. */
export type Component = "controller" | "speaker";

/** What to add to the command with which the lab starts a pod's container. */
export interface LaunchOptions {
  /** The name of the program, if the container's arguments don't start with it. */
  readonly program?: string;
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

/** A load balancer in one configuration, with its Helm chart. */
export interface Product {
  readonly name: string;
  readonly release: string;
  readonly chart: string;
  /** The differences from the chart's defaults, as options of Helm. */
  readonly values: readonly string[];
  /** Says how to start one of the product's programs on a node of the lab. */
  launch(lab: Lab, component: Component, node: string): LaunchOptions;
  /** Writes the files of volumes, as a kubelet would. */
  mount?(lab: Lab): Promise<void>;
}

/**
 * The port of a controller's probes. In the lab, a controller uses its node's network, so it needs
 * other ports than a speaker.
 */
export const CONTROLLER_PROBE_PORT = 17473;

/** Where in TMPDIR MetalLB's webhooks read their certificate, whatever `--cert-dir` says. */
const CERTS = "k8s-webhook-server/serving-certs";

/**
 * The products to compare: Herald, and MetalLB with and without FRR.
 *
 * @throws LabUnavailable if a program is missing
 */
export function products(): Product[] {
  const herald: Product = {
    name: HERALD,
    release: "herald",
    chart: CHART,
    values: [],
    launch: (_, component) => ({
      args:
        component === "speaker"
          ? []
          : ["--port=9121", `--health-probe-port=${CONTROLLER_PROBE_PORT}`],
    }),
  };
  return [herald, metalLb({ hasFrr: true }), metalLb({ hasFrr: false })];
}

function metalLb({ hasFrr }: { readonly hasFrr: boolean }): Product {
  const tools = join(cacheFolder(), "bin", `metallb-frr-${metalLbVersion()}`);
  if (!existsSync(join(tools, "metrics"))) {
    throw new LabUnavailable("This needs MetalLB's sidecars: run 'scripts/setup bench'.");
  }
  const plain = { NODE: "env", DIST: dirname(metalLbImages().speaker.file) };
  const withFrr = (lab: Lab, node: string): Record<string, string> => ({
    ...plain,
    NODE: join(import.meta.dirname, "with-frr"),
    FRR_TOOLS: tools,
    FRR_STARTUP: volume(lab, "frr-startup"),
    SHARED_VOLUME: volume(lab, node),
    FRR_CONFIG_FILE: join(volume(lab, node), "frr.conf"),
    FRR_RELOADER_PID_FILE: join(volume(lab, node), "reloader.pid"),
  });

  return {
    name: hasFrr ? METALLB_DEFAULT : METALLB_WITHOUT_FRR,
    release: "metallb",
    chart: metalLbChart(),
    values: hasFrr ? [] : ["--set=speaker.frr.enabled=false"],
    launch(lab, program, node) {
      if (program === "speaker") {
        return { program, args: [], env: hasFrr ? withFrr(lab, node) : plain };
      }
      const args = [`--port=${CONTROLLER_PROBE_PORT}`, `--cert-dir=${volume(lab, CERTS)}`];
      return { program, args, env: { ...plain, TMPDIR: volume(lab, ".") } };
    },
    async mount(lab) {
      if (hasFrr) await copy(lab, "configmaps/metallb-frr-startup", "frr-startup");
      await copy(lab, "secrets/metallb-webhook-cert", CERTS);
    },
  };
}

function volume(lab: Lab, name: string): string {
  return join(labFolder(lab.name).path, "chart-volumes", name);
}

/** Waits until a ConfigMap or a Secret has data, and writes its files. */
async function copy(lab: Lab, object: string, volumeName: string): Promise<void> {
  const path = `/api/v1/namespaces/${HERALD_NAMESPACE}/${object}`;
  const data = await poll(
    async () => ((await lab.read(path)) as { data?: Record<string, string> }).data,
    { timeoutMs: 120_000, intervalMs: 500, what: `data in ${object}` },
  );
  const folder = volume(lab, volumeName);
  mkdirSync(folder, { recursive: true });
  for (const [name, text] of Object.entries(data)) {
    writeFileSync(join(folder, name), text, object.startsWith("secrets/") ? "base64" : "utf8");
  }
}
