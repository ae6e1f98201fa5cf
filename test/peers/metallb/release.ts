/** The release `metallb`, whose chart changes between MetalLB's and Herald's. */
import assert from "node:assert/strict";
import { dirname, join } from "node:path";
import { CHECKOUT, programPath } from "../../../lab/programs.ts";
import type { Terminal } from "../../lab/page-commands.ts";
import { METALLB_NAMESPACE, metalLbChart } from "./installation.ts";

/**
 * The ways to deploy a chart. Flux runs the first. Argo CD does the second: it renders the chart
 * without a cluster, applies it on the server, and prunes what the chart no longer has.
 */
const TOOLS = {
  "helm upgrade": 'helm upgrade --install metallb "$chart" --namespace $namespace --values -',
  "server-side apply":
    'helm template metallb "$chart" --namespace $namespace --skip-tests --values - | ' +
    "KUBECTL_APPLYSET=true kubectl apply --server-side --force-conflicts --field-manager=gitops " +
    "--prune --applyset=gitops --wait=false --namespace $namespace --filename -",
} as const;

export type Tool = keyof typeof TOOLS;

/** A release with fixed values. Its namespace must exist. */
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
  async deploy(chart: "metallb" | "herald", moreValues: object = {}): Promise<void> {
    const { kubeconfig, helmPath = programPath("helm") } = this.#terminal;
    const script = `
      export KUBECONFIG=${kubeconfig}
      PATH=${dirname(helmPath)}:${dirname(programPath("kubectl"))}:$PATH
      chart=${chart === "herald" ? join(CHECKOUT, "charts/herald") : metalLbChart()}
      namespace=${METALLB_NAMESPACE}
      echo "$0" | ${TOOLS[this.#tool]}`;
    const values = JSON.stringify({ ...this.#values, ...moreValues });
    const argv = ["bash", "-o", "pipefail", "-c", script, values];
    const { code, stderr } = await this.#terminal.exec("control", argv);
    assert.equal(code, 0, `${this.#tool} of ${chart}'s chart: ${stderr}`);
  }
}
