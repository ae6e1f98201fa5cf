/** The release `metallb`, whose chart changes between MetalLB's and Herald's. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { CHECKOUT, programPath } from "../../../lab/programs.ts";
import { heraldVersion } from "../../../lib/runtime/version.ts";
import type { Terminal } from "../../lab/page-commands.ts";
import { METALLB_NAMESPACE, metalLbChart } from "./installation.ts";

/**
 * A shell command that applies the objects on its standard input as Argo CD does, and prunes the
 * others in $namespace. Argo CD doesn't prune a live object with the option Prune=false, so the
 * command first removes such DaemonSets from kubectl's ApplySet:
 * https://argo-cd.readthedocs.io/en/stable/user-guide/sync-options/#no-prune-resources
 */
export const APPLY_AND_PRUNE = String.raw`{
  options='@.metadata.annotations.argocd\.argoproj\.io/sync-options'
  kept='{.items[?('$options'=="Prune=false")].metadata.name}'
  for name in $(kubectl get daemonsets --namespace $namespace --output "jsonpath=$kept"); do
    kubectl label daemonset $name --namespace $namespace applyset.kubernetes.io/part-of-
  done
  KUBECTL_APPLYSET=true kubectl apply --server-side --force-conflicts --field-manager=gitops \
    --prune --applyset=gitops --wait=false --namespace $namespace --filename -
}`;

/** The ways to deploy a chart, each with the annotation that keeps an object. */
const TOOLS = {
  "helm upgrade": {
    deploy: 'helm upgrade --install metallb "$chart" --namespace $namespace --values -',
    keep: "helm.sh/resource-policy=keep",
  },
  "server-side apply": {
    deploy:
      'helm template metallb "$chart" --namespace $namespace --skip-tests --values - | ' +
      APPLY_AND_PRUNE,
    keep: "argocd.argoproj.io/sync-options=Prune=false",
  },
} as const;

const SPEAKERS = { metallb: "metallb-speaker", herald: "metallb-herald-speaker" } as const;

type Chart = keyof typeof SPEAKERS;

/** Path of Herald's chart with the name `metallb`. It's packed next to the kubeconfig, once. */
export function compatibleChart({ kubeconfig }: Pick<Terminal, "kubeconfig">): string {
  const folder = join(dirname(kubeconfig), "charts");
  if (!existsSync(folder)) execFileSync(join(CHECKOUT, "scripts/package"), [folder]);
  return join(folder, "metallb", `metallb-${heraldVersion}.tgz`);
}

/** A way to deploy a chart: with Helm, or by server-side apply as Argo CD does. */
export type Tool = keyof typeof TOOLS;

/**
 * The release `metallb` with fixed values, and the steps of a switch between MetalLB's chart and
 * Herald's. Its namespace must exist.
 */
export class Release {
  readonly #terminal: Terminal;
  readonly #tool: Tool;
  readonly #values: object;

  constructor(terminal: Terminal, tool: Tool, values: object) {
    this.#terminal = terminal;
    this.#tool = tool;
    this.#values = values;
  }

  /**
   * Installs the release, or changes its chart. Doesn't wait for pods.
   *
   * @throws Error with the tool's message
   */
  async deploy(chart: Chart): Promise<void> {
    const path = chart === "herald" ? compatibleChart(this.#terminal) : metalLbChart();
    await this.#run(`chart=${path}; echo "$0" | ${TOOLS[this.#tool].deploy}`);
  }

  /** Annotates a chart's speaker DaemonSet, so that the next change of the chart keeps it. */
  async keepSpeakers(of: Chart): Promise<void> {
    const { keep } = TOOLS[this.#tool];
    await this.#run(`kubectl annotate daemonset ${SPEAKERS[of]} -n $namespace --overwrite ${keep}`);
  }

  async waitForSpeakers(of: Chart): Promise<void> {
    await this.#run(`kubectl rollout status daemonset/${SPEAKERS[of]} -n $namespace --timeout=3m`);
  }

  async deleteSpeakers(of: Chart): Promise<void> {
    await this.#run(`kubectl delete daemonset ${SPEAKERS[of]} -n $namespace`);
  }

  /** Runs a shell command with kubectl and Helm. The command gets the values in `$0`, as JSON. */
  async #run(command: string): Promise<void> {
    const { kubeconfig, helmPath = programPath("helm") } = this.#terminal;
    const script = `
      export KUBECONFIG=${kubeconfig}
      PATH=${dirname(helmPath)}:${dirname(programPath("kubectl"))}:$PATH
      namespace=${METALLB_NAMESPACE}
      ${command}`;
    const argv = ["bash", "-o", "pipefail", "-c", script, JSON.stringify(this.#values)];
    const { code, stderr } = await this.#terminal.exec("control", argv);
    assert.equal(code, 0, `${command}: ${stderr}`);
  }
}
