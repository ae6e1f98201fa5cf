/**
 * The operations that Flux and Argo CD perform for their resources, done with Helm and kubectl.
 * Each function syncs a file or a directory of a repository, and what its resources refer to.
 * Nothing waits for pods, because none run.
 */
import assert from "node:assert/strict";
import { dump, loadAll } from "js-yaml";
import { kubernetesVersion } from "../../lab/programs.ts";
import { CHART, packageVersion } from "../../scripts/chart-render.ts";
import { metalLbChart } from "../peers/metallb/installation.ts";
import type { LocalTerminal } from "./terminal.ts";

interface Resource<Spec = unknown> {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly spec: Spec;
}

type Kustomization = Resource<{
  readonly path: string;
  readonly wait?: boolean;
  readonly dependsOn?: readonly { readonly name: string }[];
}>;

type HelmRelease = Resource<{
  readonly chart: {
    readonly spec: {
      readonly chart: string;
      readonly version: string;
      readonly sourceRef: { readonly kind: string; readonly name: string };
    };
  };
  readonly values: object;
}>;

type Application = Resource<{
  readonly destination: { readonly namespace: string };
  readonly sources: readonly (
    | { readonly path: string }
    | {
        readonly chart: string;
        readonly targetRevision: string;
        readonly helm: { readonly valuesObject: object };
      }
  )[];
  readonly syncPolicy: {
    readonly automated: { readonly prune: boolean };
    readonly syncOptions: readonly string[];
  };
}>;

/** The texts of the files in a Git repository, by path. */
export type Repository = ReadonlyMap<string, string>;

const APPLY = "kubectl apply --server-side --force-conflicts --field-manager=gitops";
const WAIT_FOR_CRDS = "kubectl wait --for=condition=Established --timeout=60s crds --all";

/** kustomize-controller applies on the server, and helm-controller installs or upgrades. */
export async function syncWithFlux(
  shell: LocalTerminal,
  repository: Repository,
  path: string,
): Promise<void> {
  const resources = resourcesAt(repository, path);
  const plain = resources.filter(({ kind }) => !/^(Helm|Kustomization)/.test(kind));
  if (plain.length > 0) await shell.run(`${APPLY} --filename -`, textOf(plain));

  for (const { metadata, spec } of ofKind<HelmRelease>(resources, "HelmRelease")) {
    const { chart, version, sourceRef } = spec.chart.spec;
    assert.ok(ofKind(resources, sourceRef.kind).some((it) => it.metadata.name === sourceRef.name));
    const release = `${metadata.name} ${chartPath(chart, version)} -n ${metadata.namespace}`;
    await shell.run(
      `helm upgrade --install ${release} --reset-values --values -; ${WAIT_FOR_CRDS}`,
      JSON.stringify(spec.values),
    );
  }

  // Flux has no order except dependsOn, so take the least favorable one.
  const waiting = ofKind<Kustomization>(resources, "Kustomization").toReversed();
  const healthy = new Set<string>();
  while (waiting.length > 0) {
    const index = waiting.findIndex(({ spec: { dependsOn = [] } }) =>
      dependsOn.every(({ name }) => healthy.has(name)),
    );
    const next = waiting[index] ?? assert.fail("a dependency is missing, or doesn't wait");
    waiting.splice(index, 1);
    await syncWithFlux(shell, repository, next.spec.path.replace("./", ""));
    if (next.spec.wait === true) healthy.add(next.metadata.name);
  }
}

/** Renders the chart without a cluster, applies the CRDs and then the rest, and prunes. */
export async function syncWithArgoCd(
  shell: LocalTerminal,
  repository: Repository,
  path: string,
): Promise<void> {
  const [application] = ofKind<Application>(resourcesAt(repository, path), "Application");
  const { metadata, spec } = application ?? assert.fail(`${path} has no Application`);
  const { namespace } = spec.destination;
  const { automated, syncOptions } = spec.syncPolicy;
  assert.ok(automated.prune && syncOptions.includes("ServerSideApply=true"));
  if (syncOptions.includes("CreateNamespace=true")) {
    await shell.run(
      `kubectl create namespace ${namespace} --dry-run=client -o yaml | ${APPLY} -f -`,
    );
  }

  const resources: Resource[] = [];
  for (const source of spec.sources) {
    if ("path" in source) {
      resources.push(...resourcesAt(repository, source.path));
      continue;
    }
    const release = `${metadata.name} ${chartPath(source.chart, source.targetRevision)}`;
    const rendered = await shell.run(
      `helm template ${release} -n ${namespace} --kube-version ${kubernetesVersion()} --values -`,
      JSON.stringify(source.helm.valuesObject),
    );
    resources.push(...parse(rendered));
  }
  const definitions = ofKind(resources, "CustomResourceDefinition");
  await shell.run(`${APPLY} --filename -; ${WAIT_FOR_CRDS}`, textOf(definitions));
  await shell.run(
    `KUBECTL_APPLYSET=true ${APPLY} --prune --applyset=argocd --wait=false -n ${namespace} -f -`,
    textOf(resources.filter((resource) => !definitions.includes(resource))),
  );
}

function chartPath(chart: string, version: string): string {
  if (chart === "metallb") return metalLbChart();
  assert.deepEqual([chart, version], ["herald", packageVersion()]);
  return CHART;
}

function resourcesAt(repository: Repository, path: string): Resource[] {
  const texts = [...repository].filter(([file]) => file === path || file.startsWith(`${path}/`));
  assert.ok(texts.length > 0, `the repository has no ${path}`);
  return texts.flatMap(([, text]) => parse(text));
}

function parse(text: string): Resource[] {
  return (loadAll(text) as (Resource | null)[]).filter((resource) => resource !== null);
}

function textOf(resources: readonly Resource[]): string {
  return resources.map((resource) => dump(resource)).join("---\n");
}

function ofKind<T extends Resource>(resources: readonly Resource[], kind: string): T[] {
  return resources.filter((resource): resource is T => resource.kind === kind);
}
