/**
 * The operations that Flux, Argo CD, and k3s perform for their resources, done with Helm and
 * kubectl. Each function syncs a file or a directory of a repository, and what its resources refer
 * to. No pod runs, so a wait for pods succeeds at once, unless a test says that it fails.
 */
import assert from "node:assert/strict";
import { dump, loadAll } from "js-yaml";
import { kubernetesVersion, programPath } from "../../lab/programs.ts";
import { CHART, packageVersion } from "../../scripts/chart-render.ts";
import { metalLbChart } from "../peers/metallb/installation.ts";
import { APPLY_AND_PRUNE, compatibleChart } from "../peers/metallb/release.ts";
import type { LocalTerminal } from "./terminal.ts";

interface Resource<Spec = unknown> {
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace: string };
  readonly spec: Spec;
}

type HelmRelease = Resource<{
  readonly chart: {
    readonly spec: {
      readonly chart: string;
      readonly version: string;
      readonly sourceRef: { readonly kind: string; readonly name: string };
    };
  };
  readonly upgrade?: {
    readonly remediation?: { readonly retries?: number; readonly strategy?: string };
  };
  readonly values: object;
}>;

type HelmRepository = Resource<{ readonly url: string; readonly type?: string }>;

type HelmChart = Resource<{
  readonly repo?: string;
  readonly chart: string;
  readonly version: string;
  readonly targetNamespace: string;
  readonly failurePolicy?: string;
  readonly valuesContent: string;
}>;

type Application = Resource<{
  readonly destination: { readonly namespace: string };
  readonly source: {
    readonly repoURL: string;
    readonly chart: string;
    readonly targetRevision: string;
    readonly helm: { readonly valuesObject: object };
  };
  readonly syncPolicy: {
    readonly automated: { readonly prune: boolean };
    readonly syncOptions: readonly string[];
  };
}>;

/** The texts of the files in a Git repository, by path. */
export type Repository = ReadonlyMap<string, string>;

const APPLY = "kubectl apply --server-side --force-conflicts --field-manager=gitops";
const WAIT_FOR_CRDS = "kubectl wait --for=condition=Established --timeout=60s crds --all";

/**
 * Syncs a path of the repository as Flux does: kustomize-controller uses server-side apply, and
 * helm-controller then installs each HelmRelease.
 *
 * @param podsStart false makes each Helm upgrade time out while it waits for pods
 */
export async function syncWithFlux(
  shell: LocalTerminal,
  repository: Repository,
  path: string,
  podsStart = true,
): Promise<void> {
  const resources = resourcesAt(repository, path);
  const plain = resources.filter(({ kind }) => !kind.startsWith("Helm"));
  if (plain.length > 0) await shell.run(`${APPLY} --filename -`, textOf(plain));

  for (const release of ofKind<HelmRelease>(resources, "HelmRelease")) {
    const { chart, version, sourceRef } = release.spec.chart.spec;
    const sources = ofKind<HelmRepository>(resources, sourceRef.kind);
    const source = sources.find(({ metadata }) => metadata.name === sourceRef.name);
    const { url, type } = source?.spec ?? assert.fail(`there is no source ${sourceRef.name}`);
    // https://fluxcd.io/flux/components/source/helmrepositories/#type
    assert.equal(type === "oci", url.startsWith("oci://"));
    await reconcileRelease(shell, release, chartPath(shell, `${url}/${chart}`, version), podsStart);
  }
}

/**
 * Installs or upgrades a HelmRelease once, as https://github.com/fluxcd/helm-controller 1.6 does.
 * The comments below cite files of that repository.
 */
async function reconcileRelease(
  shell: LocalTerminal,
  { metadata: { name, namespace }, spec }: HelmRelease,
  chart: string,
  podsStart: boolean,
): Promise<void> {
  const release = `${name} --namespace ${namespace}`;

  // A chart with another name uninstalls the release first: ReleaseTargetChanged in
  // internal/action/verify.go, and its caller in internal/controller/helmrelease_controller.go.
  const installed = await releaseOf(shell, release);
  const [next] = loadAll(await shell.run(`helm show chart ${chart}`)) as [{ name: string }];
  if (installed !== undefined && installed.chart !== next.name) await uninstall(shell, release);

  // It resets values, takes ownership, and forces conflicts: internal/action/upgrade.go. A chart
  // that refuses to render causes no remediation: internal/reconcile/upgrade.go.
  const flags = "--reset-values --take-ownership --server-side=true --force-conflicts --values -";
  const upgrade = `helm upgrade --install ${release} ${chart} ${flags}`;
  const values = JSON.stringify(spec.values);
  if (podsStart) {
    await shell.run(`${upgrade}; ${WAIT_FOR_CRDS}`, values);
    return;
  }
  await shell.run(`! ${upgrade} --wait --timeout 1s`, values);

  // "Upgrade remediation" in docs/spec/v2/helmreleases.md, and internal/action/rollback.go.
  const { retries = 0, strategy = "rollback" } = spec.upgrade?.remediation ?? {};
  if (retries === 0 || (await releaseOf(shell, release))?.status !== "failed") return;
  // Before Helm 4.2, which only the newest Flux has, a kept DaemonSet makes the rollback fail.
  if (strategy === "uninstall") await uninstall(shell, release);
  else await shell.run(`! ${programPath("helm")} rollback ${release}`);
}

/**
 * Syncs an Application of the repository as Argo CD does.
 *
 * Argo CD renders the chart with `helm template` and the Application's name, so `lookup` finds
 * nothing: https://argo-cd.readthedocs.io/en/stable/user-guide/helm/. That page also shows an OCI
 * `repoURL` without a scheme. The options are in .../user-guide/sync-options/.
 *
 * It applies CRDs before custom resources, and waits for them (ensureCRDReady in
 * pkg/sync/sync_context.go of argoproj/gitops-engine). It doesn't track CRDs, so it never prunes
 * them (GenerateManifests in reposerver/repository/repository.go of argoproj/argo-cd).
 */
export async function syncWithArgoCd(
  shell: LocalTerminal,
  repository: Repository,
  path: string,
): Promise<void> {
  const [application] = ofKind<Application>(resourcesAt(repository, path), "Application");
  const { metadata, spec } = application ?? assert.fail(`${path} has no Application`);
  const { namespace } = spec.destination;
  const { automated, syncOptions } = spec.syncPolicy;
  assert.ok(syncOptions.includes("ServerSideApply=true"));
  if (syncOptions.includes("CreateNamespace=true")) {
    await shell.run(
      `kubectl create namespace ${namespace} --dry-run=client -o yaml | ${APPLY} -f -`,
    );
  }

  const { repoURL, chart, targetRevision, helm } = spec.source;
  const url = repoURL.startsWith("https://") ? repoURL : `oci://${repoURL}`;
  const file = chartPath(shell, `${url}/${chart}`, targetRevision);
  const flags = `--include-crds --kube-version ${kubernetesVersion()} --values -`;
  const rendered = await shell.run(
    `helm template ${metadata.name} ${file} --namespace ${namespace} ${flags}`,
    JSON.stringify(helm.valuesObject),
  );
  const resources = parse(rendered);
  const definitions = ofKind(resources, "CustomResourceDefinition");
  await shell.run(`${APPLY} --filename -; ${WAIT_FOR_CRDS}`, textOf(definitions));
  await shell.run(
    automated.prune
      ? `namespace=${namespace}; ${APPLY_AND_PRUNE}`
      : `${APPLY} --namespace ${namespace} --filename -`,
    textOf(resources.filter((resource) => !definitions.includes(resource))),
  );
}

/**
 * Puts an Application of the repository in the cluster, as its parent in Argo CD does. Its CRD has
 * the names of Argo CD's manifests/crds/application-crd.yaml, but accepts any fields.
 */
export async function applyApplication(
  shell: LocalTerminal,
  repository: Repository,
  path: string,
): Promise<void> {
  const openAPIV3Schema = { type: "object", "x-kubernetes-preserve-unknown-fields": true };
  const definition = {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: "applications.argoproj.io" },
    spec: {
      group: "argoproj.io",
      scope: "Namespaced",
      names: { kind: "Application", plural: "applications" },
      versions: [{ name: "v1alpha1", served: true, storage: true, schema: { openAPIV3Schema } }],
    },
  };
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: "argocd" } };
  await shell.run(
    `${APPLY} --filename -; kubectl wait --for=condition=Established crd/applications.argoproj.io`,
    `${dump(definition)}---\n${dump(namespace)}`,
  );
  await shell.run(`${APPLY} --filename -`, textOf(resourcesAt(repository, path)));
}

/**
 * Syncs a path of the repository as k3s does with its directory of manifests.
 *
 * The Job of a HelmChart upgrades a deployed release whatever its chart's name, and doesn't wait
 * for pods. By default, it reinstalls a failed release: helm_update in the file `entry` of
 * https://github.com/k3s-io/klipper-helm. Its flags are from `args` in
 * pkg/controllers/chart/chart.go of https://github.com/k3s-io/helm-controller.
 *
 * Other resources are applied as they are: https://docs.k3s.io/installation/packaged-components
 */
export async function syncWithK3s(
  shell: LocalTerminal,
  repository: Repository,
  path: string,
): Promise<void> {
  const resources = resourcesAt(repository, path);
  const plain = resources.filter(({ kind }) => kind !== "HelmChart");
  if (plain.length > 0) await shell.run("kubectl apply --filename -", textOf(plain));

  for (const { metadata, spec } of ofKind<HelmChart>(resources, "HelmChart")) {
    const { repo, chart, version, failurePolicy = "reinstall" } = spec;
    const release = `${metadata.name} --namespace ${spec.targetNamespace}`;
    if ((await releaseOf(shell, release))?.status === "failed") {
      if (failurePolicy === "abort") continue;
      if (failurePolicy === "reinstall") await uninstall(shell, release);
    }
    const file = chartPath(shell, repo === undefined ? chart : `${repo}/${chart}`, version);
    await shell.run(
      `helm upgrade --install ${release} ${file} --values -; ${WAIT_FOR_CRDS}`,
      spec.valuesContent,
    );
  }
}

/**
 * Returns the chart's name and the status of a Helm release. Undefined if it doesn't exist.
 *
 * @param release the release's name, followed by the flag for its namespace
 */
async function releaseOf(
  shell: LocalTerminal,
  release: string,
): Promise<{ readonly chart: string; readonly status: string } | undefined> {
  const text = await shell.run(`helm get metadata ${release} --output json || true`);
  return text === "" ? undefined : (JSON.parse(text) as { chart: string; status: string });
}

/** Uninstalls a release, and waits until its objects are gone, as both Flux and k3s do. */
async function uninstall(shell: LocalTerminal, release: string): Promise<void> {
  await shell.run(`helm uninstall ${release} --wait`);
}

/** The local copy of a published chart. */
function chartPath(shell: LocalTerminal, url: string, version: string): string {
  if (url === "https://metallb.github.io/metallb/metallb") return metalLbChart();
  assert.equal(version, packageVersion());
  if (url === "oci://ghcr.io/your-name/compat/metallb") return compatibleChart(shell);
  assert.equal(url, "oci://ghcr.io/your-name/herald");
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
