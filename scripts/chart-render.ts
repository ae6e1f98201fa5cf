/** Renders charts/herald with helm. */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { kubernetesVersion, programPath } from "../lab/programs.ts";

const root = resolve(import.meta.dirname, "..");
/** The directory of Herald's Helm chart. */
export const CHART = join(root, "charts/herald");

/** Timeout for helm in milliseconds. Rendering takes a tenth of a second. */
const TIMEOUT_MS = 60_000;
const MAX_OUTPUT = 16 * 1024 * 1024;

/** The inputs of `helm template`. */
export interface RenderOptions {
  /** Text of a values file, YAML or JSON. */
  readonly values?: string;
  readonly release?: string;
  readonly namespace?: string;
  /** The version of Kubernetes to render for. The default is that of the tests' clusters. */
  readonly kubeVersion?: string;
}

/** The result of rendering the chart: its manifests, or why Helm or the chart refused. */
export type Rendering =
  | { readonly kind: "rendered"; /** YAML documents. */ readonly text: string }
  /** The error message of helm, without "Error: ". */
  | { readonly kind: "refused"; readonly message: string };

/** Herald's version, from package.json. */
export function packageVersion(): string {
  return (JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { version: string })
    .version;
}

/** The exit code and the output of a helm command. */
export interface HelmResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs helm. Doesn't throw if the command fails.
 *
 * @throws LabUnavailable when helm is missing. The message says how to get it.
 */
export function helm(
  args: readonly string[],
  options: { readonly input?: string; readonly env?: Readonly<Record<string, string>> } = {},
): HelmResult {
  const result = spawnSync(programPath("helm"), args, {
    encoding: "utf8",
    timeout: TIMEOUT_MS,
    maxBuffer: MAX_OUTPUT,
    input: options.input ?? "",
    env: { ...process.env, ...options.env },
  });
  if (result.error !== undefined) throw result.error;
  return { code: result.status ?? -1, stdout: result.stdout, stderr: result.stderr };
}

/** Renders the chart without a cluster. */
export function renderChart({
  values = "",
  release = "herald",
  namespace = "metallb-system",
  kubeVersion = kubernetesVersion(),
}: RenderOptions = {}): Rendering {
  // Always pass --kube-version, because a helm that is built from its Go module has no default.
  const { code, stdout, stderr } = helm(
    [
      "template",
      release,
      CHART,
      "--skip-tests",
      "--namespace",
      namespace,
      "--kube-version",
      kubeVersion,
      "--values",
      "-",
    ],
    { input: values },
  );
  if (code === 0) return { kind: "rendered", text: stdout };
  return { kind: "refused", message: stderr.replace(/^[\s\S]*?Error: /, "").trim() };
}
