/** `kubectl herald simulate apply` and `simulate delete`: what a change of objects would do. */

import { buildCommand, type FlagParametersForType } from "@stricli/core";
import { isForbidden, isNotFound } from "../../lib/kube/client.ts";
import { type CustomResource, keyOf, namespaces, serviceCidrs } from "../../lib/kube/objects.ts";
import { countOf, listOf } from "../../lib/wording.ts";
import { checkNamespace } from "../cluster/check-namespace.ts";
import { type Cluster, openCluster } from "../cluster/open-cluster.ts";
import { type CliContext, CliError } from "../context.ts";
import { type ProposedChange, prunedObjects } from "../diagnosis/change/changed-snapshot.ts";
import { type Manifest, typeOfList } from "../diagnosis/change/manifest.ts";
import {
  missingObjects,
  needsNamespaces,
  predictChange,
} from "../diagnosis/change/predict-change.ts";
import type { ClusterView } from "../diagnosis/view/cluster-view.ts";
import { clusterAliases, type ClusterFlags, clusterWideFlags } from "../input/cluster-flags.ts";
import { namespaceNames } from "../input/completions.ts";
import { optionalText, toggle } from "../input/flags.ts";
import { type Manifests, parseManifests, parseReference } from "../input/manifests.ts";
import { predictionResult } from "../output/effects.ts";
import { print } from "../output/print.ts";

interface FileFlags extends ClusterFlags {
  readonly filename?: readonly string[];
  readonly recursive: boolean;
}

const fileFlags: FlagParametersForType<FileFlags, CliContext> = {
  filename: {
    kind: "parsed",
    parse: String,
    variadic: true,
    optional: true,
    placeholder: "path",
    brief: "A YAML or JSON file, a directory, or - for standard input. You can repeat it",
  },
  recursive: toggle("Also read the subdirectories of a directory"),
  ...clusterWideFlags,
  namespace: optionalText("name", "Namespace of the objects that name none", namespaceNames),
};
const aliases = { ...clusterAliases, f: "filename", R: "recursive" } as const;

const EXIT_CODES =
  "Exit codes: 0 if the change adds no harm, 1 if it does, " +
  "2 if a file or the cluster can't be read.";

const NOT_CHECKED = [
  "whether the API server accepts the change",
  "which pods a new or changed selector matches",
  "the interfaces that advertisements name",
  "what depends on the order in which the objects arrive",
  "BGP passwords",
  "your routers and firewall",
  "a controller or speaker of another version than this plugin",
];

/** The command `simulate apply -f PATH`. */
export const applyCommand = buildCommand<FileFlags & { readonly prune: boolean }, [], CliContext>({
  async func(flags) {
    if (!hasFiles(flags)) {
      throw new CliError("Name the manifests with -f FILE, -f DIRECTORY, or -f -.");
    }
    const cluster = await openCluster(this, flags);
    const { manifests: applied, skipped } = await readManifests(cluster, flags);
    const createsNamespace = applied.some(
      ({ list, object }) => list === "namespaces" && object.metadata.name === flags.namespace,
    );
    if (!createsNamespace) await checkNamespace(cluster);
    const deleted = flags.prune ? prunedObjects(cluster.view.snapshot, applied) : [];
    const view = await viewFor(cluster, { applied, deleted });
    await printPrediction({ ...cluster, view }, flags, { applied, deleted, skipped });
  },
  parameters: {
    flags: {
      ...fileFlags,
      prune: toggle("Count Herald's configuration that the files lack as deleted"),
    },
    aliases,
  },
  docs: {
    brief: "Show what applying manifests would do to your Services",
    fullDescription:
      "Shows which resources would be invalid if you applied the manifests, and which Services " +
      "would lose or change their IP, stay pending, or no longer be announced. Changes nothing.\n" +
      EXIT_CODES,
  },
});

/** The command `simulate delete`, for `-f PATH` or `KIND/NAME`. */
export const deleteCommand = buildCommand<FileFlags, string[], CliContext>({
  async func(flags, ...references) {
    if (!hasFiles(flags) && references.length === 0) {
      throw new CliError("Name the objects with KIND/NAME, such as ipaddresspool/lan, or with -f.");
    }
    const cluster = await openCluster(this, flags);
    const where = { ofService: cluster.namespace, ofHerald: cluster.view.snapshot.namespace };
    const named = references.map((each) => parseReference(each, where));
    const { manifests, skipped } = await readManifests(cluster, flags);
    const change = { applied: [], deleted: [...named, ...manifests] };
    const view = await viewFor(cluster, change);
    const missing = missingObjects(view.snapshot, named);
    if (missing.length > 0) {
      throw new CliError(
        `Can't find ${listOf(missing.map(nameOf))}. Check the name and the namespace.`,
      );
    }
    await checkNamespace(cluster);
    await printPrediction({ ...cluster, view }, flags, { ...change, skipped });
  },
  parameters: {
    flags: fileFlags,
    aliases,
    positional: {
      kind: "array",
      parameter: { parse: String, placeholder: "KIND/NAME", brief: "Such as ipaddresspool/lan" },
    },
  },
  docs: {
    brief: "Show what deleting objects would do to your Services",
    fullDescription:
      "Shows which resources would be invalid if you deleted the objects, and which Services " +
      "would lose or change their IP, or no longer be announced. Changes nothing.\n" +
      EXIT_CODES,
  },
});

function hasFiles({ filename = [] }: FileFlags): boolean {
  return filename.length > 0;
}

async function readManifests(
  { context, namespace }: Cluster,
  flags: FileFlags,
): Promise<Manifests> {
  const { filename: paths = [], recursive } = flags;
  const files = await Promise.all(paths.map((path) => context.readFiles(path, { recursive })));
  const parsed = parseManifests(files.flat(), namespace);
  // A pipeline must not pass because the program that renders its manifests has failed.
  if (paths.length > 0 && parsed.manifests.length + parsed.skipped.length === 0) {
    const names = paths.map((path) => (path === "-" ? "standard input" : path));
    throw new CliError(
      `Found no objects in ${listOf(names)}. ` +
        "In a directory, only .yaml, .yml, and .json files count, and subdirectories need -R.",
    );
  }
  return parsed;
}

/** The view of the cluster, with all Namespaces if the result depends on them. */
async function viewFor({ client, view }: Cluster, change: ProposedChange): Promise<ClusterView> {
  const deletesNamespace = change.deleted.some(({ list }) => list === "namespaces");
  if (!deletesNamespace && !needsNamespaces(view.snapshot, change)) return view;
  const { items } = await client.list(namespaces);
  return { ...view, snapshot: { ...view.snapshot, namespaces: items } };
}

async function printPrediction(
  cluster: Cluster,
  flags: FileFlags,
  change: ProposedChange & Pick<Manifests, "skipped">,
): Promise<void> {
  const { applied, deleted, skipped } = change;
  const cidrs = await readServiceCidrs(cluster, applied);
  const { effects, serviceCount } = predictChange(cluster.view, change, cidrs);
  const sentences = [
    `Checked ${countOf(applied.length + deleted.length, "object")} against ` +
      `${countOf(serviceCount, "Service")}.`,
  ];
  if (applied.length > 0 && deleted.length > 0) {
    sentences.push(`Counted as deleted: ${listOf(deleted.map(nameOf), Infinity)}.`);
  }
  if (skipped.length > 0) {
    const kinds = listOf([...new Set(skipped)]);
    sentences.push(`Skipped ${countOf(skipped.length, "object")} of other kinds: ${kinds}.`);
  }
  const prediction = {
    effects,
    notChecked: [...NOT_CHECKED, ...formerVersions(cluster.view)],
    applied: applied.map(nameOf),
    deleted: deleted.map(nameOf),
    skipped: skipped.length,
  };
  print(cluster.context, flags, predictionResult(prediction, sentences.join(" ")));
}

/** The running programs can still use the last valid version of a resource that is invalid now. */
function formerVersions({ errors }: ClusterView): string[] {
  const names = [...new Set(errors.map(({ kind, name }) => `${kind} ${name}`))];
  return names.length === 0 ? [] : [`the last valid version of ${listOf(names)}`];
}

/** The ServiceCIDRs if a Service or a pool is applied, and if the user may read them. */
async function readServiceCidrs(
  { client }: Cluster,
  applied: readonly Manifest[],
): Promise<readonly CustomResource[]> {
  if (!applied.some(({ list }) => list === "services" || list === "pools")) return [];
  try {
    return (await client.list(serviceCidrs)).items;
  } catch (error) {
    if (isForbidden(error) || isNotFound(error)) return [];
    throw error;
  }
}

function nameOf({ list, object }: Manifest): string {
  return `${typeOfList(list).kind} ${keyOf(object)}`;
}
