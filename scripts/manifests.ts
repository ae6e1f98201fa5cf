/**
 * Writes dist/manifests/herald.yaml: the chart with its default values as plain manifests, for
 * installations without Helm. It also contains the namespace, which `helm install
 * --create-namespace` creates otherwise.
 *
 * `node scripts/manifests.ts [--image REPOSITORY] [FILE]`
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { packageVersion, renderChart } from "./chart-render.ts";

const NAMESPACE = "metallb-system";

/**
 * The Namespace, with the Pod Security level `privileged`. Speakers use the host's network and
 * NET_RAW, which stricter levels don't allow.
 */
const NAMESPACE_DOCUMENT = `apiVersion: v1
kind: Namespace
metadata:
  name: ${NAMESPACE}
  labels:
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/warn: privileged
`;

/** Labels, annotations, and comments that only Helm uses. */
const HELM_ONLY = [
  /helm\.sh\/chart: .*/,
  /app\.kubernetes\.io\/managed-by: Helm/,
  /helm\.sh\/resource-policy: keep/,
  /# Source: .*/,
].map(({ source }) => source);
const HELM_ONLY_LINES = new RegExp(`^ *(?:${HELM_ONLY.join("|")})\\n`, "gm");

/**
 * The text of the manifests.
 *
 * @param image repository of the image; the chart's default when left out.
 * @throws Error when the chart can't be rendered.
 */
export function manifests(image?: string): string {
  const rendering = renderChart({
    namespace: NAMESPACE,
    values: image === undefined ? "" : JSON.stringify({ image: { repository: image } }),
  });
  if (rendering.kind === "refused") throw new Error(rendering.message);
  const documents = rendering.text
    .replaceAll(HELM_ONLY_LINES, "")
    .replaceAll(/^ {2}annotations:\n(?! {4})/gm, "");
  return (
    `# Herald ${packageVersion()}, made from charts/herald by scripts/manifests.ts.\n` +
    `# kubectl apply --server-side -f herald.yaml\n---\n${NAMESPACE_DOCUMENT}${documents}`
  );
}

function main(): void {
  const { values, positionals } = parseArgs({
    options: { image: { type: "string" } },
    allowPositionals: true,
  });
  const file =
    positionals[0] ?? join(resolve(import.meta.dirname, ".."), "dist/manifests/herald.yaml");
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, manifests(values.image));
  console.log(file);
}

if (import.meta.url === pathToFileURL(process.argv[1] ?? "").href) main();
