/** Reads a cluster for a switch from MetalLB or back to it, whichever of the two runs. */
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import {
  isForbidden,
  isNotFound,
  type KubeClient,
  type ListOptions,
} from "../../lib/kube/client.ts";
import { isMetalLb, metalLbSelectors } from "../../lib/kube/metallb-pods.ts";
import {
  configMaps,
  type CustomResource,
  daemonSets,
  type KubeObject,
  namespacedNameOf,
  namespaces,
  pods,
  type ResourceType,
} from "../../lib/kube/objects.ts";
import { DEFAULT_NAMESPACE } from "../../lib/kube/own-namespace.ts";
import { fieldsOf } from "../../lib/status/parse-statuses.ts";
import { CliError } from "../context.ts";
import type { Surroundings } from "../diagnosis/switch/surroundings.ts";
import {
  findNamespace,
  OnlyMetalLb,
  readNamespace,
  type SnapshotOptions,
} from "./read-snapshot.ts";

const ADDRESS_POOLS = resourceType("metallb.io/v1beta1/addresspools", "AddressPool");
const HELM_CHARTS = resourceType("helm.cattle.io/v1/helmcharts", "HelmChart");
const FRR_CONFIGURATIONS = resourceType(
  "frrk8s.metallb.io/v1beta1/frrconfigurations",
  "FRRConfiguration",
);
const DEFINITIONS = {
  ...resourceType("apiextensions.k8s.io/v1/customresourcedefinitions", "CustomResourceDefinition"),
  namespaced: false,
};

/** A cluster that runs MetalLB. */
export interface MetalLbCluster {
  readonly snapshot: Snapshot;
  readonly surroundings: Surroundings;
  /** What the user isn't allowed to read, in words. */
  readonly forbidden: readonly string[];
}

/**
 * Finds MetalLB, and reads all that the switch depends on.
 *
 * @throws CliError if MetalLB isn't found
 */
export async function readMetalLbCluster(options: SnapshotOptions): Promise<MetalLbCluster> {
  const namespace = options.namespace ?? (await findMetalLbNamespace(options));
  const [snapshot, rest] = await Promise.all([
    readWithNamespaces(options, namespace),
    readSurroundings(options.client, namespace),
  ]);
  if (!snapshot.pods.some(isMetalLb)) {
    throw new CliError(
      `MetalLB has no pods in the namespace ${namespace}, so there is nothing to switch from. ` +
        "If it runs in another one, name that with --herald-namespace.",
    );
  }
  return { snapshot, ...rest };
}

/**
 * Reads the cluster for the way back. Herald needs no pods, and MetalLB can be back already.
 *
 * @throws CliError if neither is found
 */
export async function readForWayBack(options: SnapshotOptions): Promise<Snapshot> {
  const namespace =
    options.namespace ??
    (await findNamespace(options).catch((error: unknown) => {
      if (error instanceof OnlyMetalLb) return error.namespace;
      throw error;
    }));
  const snapshot = await readWithNamespaces(options, namespace);
  const isEmpty = snapshot.pools.length === 0 && snapshot.pods.length === 0;
  if (options.namespace !== undefined && isEmpty) {
    throw new CliError(
      `The namespace ${namespace} has no pools and no pods. Name Herald's with --herald-namespace.`,
    );
  }
  return snapshot;
}

async function findMetalLbNamespace(options: SnapshotOptions): Promise<string> {
  const { client, preferredNamespace = DEFAULT_NAMESPACE } = options;
  // The first step of a switch can have stopped the controller.
  for (const labelSelector of (["controller", "speaker"] as const).flatMap(metalLbSelectors)) {
    const found = await client.list(pods, { labelSelector }).catch((error: unknown) => {
      if (isForbidden(error)) return undefined;
      throw error;
    });
    if (found === undefined) break;
    const names = found.items
      .filter(isMetalLb)
      .map(({ metadata }) => namespacedNameOf(metadata).namespace);
    if (names.includes(preferredNamespace)) break;
    if (names[0] !== undefined) return names[0];
  }
  return preferredNamespace;
}

/** Reads a snapshot that has all Namespaces if a pool selects them by label. */
async function readWithNamespaces(options: SnapshotOptions, own: string): Promise<Snapshot> {
  const snapshot = await readNamespace(options, own);
  const hasSelectors = snapshot.pools.some(
    ({ spec }) => fieldsOf(fieldsOf(spec)["serviceAllocation"])["namespaceSelectors"] !== undefined,
  );
  if (!hasSelectors) return snapshot;
  return { ...snapshot, namespaces: (await options.client.list(namespaces)).items };
}

async function readSurroundings(
  client: KubeClient,
  namespace: string,
): Promise<Omit<MetalLbCluster, "snapshot">> {
  const forbidden = new Set<string>();
  const list = async <T extends KubeObject>(
    what: string,
    type: ResourceType<T>,
    options: ListOptions = {},
  ): Promise<T[]> => {
    try {
      return (await client.list(type, options)).items;
    } catch (error) {
      if (isForbidden(error)) forbidden.add(what);
      else if (!isNotFound(error)) throw error;
      return [];
    }
  };
  const tool = "which tool installs MetalLB";
  const [speakers, helmCharts, definitions, bgpExtras, addressPools, frrConfigurations] =
    await Promise.all([
      list(tool, daemonSets, { namespace }),
      list(tool, HELM_CHARTS),
      list("the CRDs", DEFINITIONS, { fieldSelector: "metadata.name=ipaddresspools.metallb.io" }),
      list("the ConfigMap bgpextras", configMaps, {
        namespace,
        fieldSelector: "metadata.name=bgpextras",
      }),
      list("AddressPools", ADDRESS_POOLS, { namespace }),
      list("FRRConfigurations", FRR_CONFIGURATIONS),
    ]);
  const others = { helmCharts, definitions, bgpExtras, addressPools, frrConfigurations };
  return { surroundings: { daemonSets: speakers, ...others }, forbidden: [...forbidden].sort() };
}

/** @param path "GROUP/VERSION/PLURAL" */
function resourceType(path: string, kind: string): ResourceType<CustomResource> {
  const [group = "", version = "", plural = ""] = path.split("/");
  return { group, version, plural, kind, namespaced: true };
}
