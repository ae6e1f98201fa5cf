/** `kubectl herald simulate apply` and `simulate delete`: what a change of objects would do. */

import { buildCommand, type FlagParametersForType } from "@stricli/core";
import { isForbidden, isNotFound } from "../../lib/kube/client.ts";
import { type CustomResource, keyOf, namespaces, serviceCidrs } from "../../lib/kube/objects.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { shell } from "../../lib/shell-command.ts";
import { countOf, listOf } from "../../lib/wording.ts";
import { checkNamespace } from "../cluster/check-namespace.ts";
import { type Cluster, openCluster } from "../cluster/open-cluster.ts";
import { readRenames } from "../cluster/read-owners.ts";
import { type CliContext, CliError } from "../context.ts";
import { ASSUMPTION } from "../diagnosis/change/assumptions.ts";
import type { ProposedChange } from "../diagnosis/change/changed-snapshot.ts";
import { bySeverity, type Effect } from "../diagnosis/change/effect.ts";
import { type Manifest, typeOfList } from "../diagnosis/change/manifest.ts";
import {
  missingObjects,
  needsNamespaces,
  predictChange,
} from "../diagnosis/change/predict-change.ts";
import type { FileObjects } from "../diagnosis/proposal/files.ts";
import { notCheckedFor } from "../diagnosis/proposal/not-checked.ts";
import {
  type Proposal,
  proposalToApply,
  proposalToDelete,
  withPruning,
} from "../diagnosis/proposal/proposal.ts";
import { withDoubts } from "../diagnosis/proposal/unknown-objects.ts";
import type { ClusterView } from "../diagnosis/view/cluster-view.ts";
import { clusterAliases, type ClusterFlags, clusterWideFlags } from "../input/cluster-flags.ts";
import { namespaceNames } from "../input/completions.ts";
import { optionalText, toggle } from "../input/flags.ts";
import { parseManifests, parseReferences } from "../input/manifests.ts";
import { predictionResult } from "../output/effects.ts";
import { print } from "../output/print.ts";

interface FileFlags extends ClusterFlags {
  readonly filename?: readonly string[];
  readonly recursive: boolean;
  readonly acceptAssumptions: boolean;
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
  acceptAssumptions: toggle("Assume that new sessions, selectors, target ports, and subnets work"),
  ...clusterWideFlags,
  namespace: optionalText("name", "Namespace of the objects that name none", namespaceNames),
};
const aliases = { ...clusterAliases, f: "filename", R: "recursive" } as const;

const EXIT_CODES =
  "Exit codes: 1 if the change adds harm, or else 2 if the command can't tell, and 0 otherwise.";

/** The command `simulate apply -f PATH`. */
export const applyCommand = buildCommand<FileFlags & { readonly prune: boolean }, [], CliContext>({
  async func(flags) {
    if (!hasFiles(flags)) {
      throw new CliError("Name the manifests with -f FILE, -f DIRECTORY, or -f -.");
    }
    const cluster = await openCluster(this, flags);
    const { snapshot } = cluster.view;
    const files = await readManifests(
      cluster,
      flags,
      flags.prune ? ["apply", "--prune"] : ["apply"],
    );
    const createsNamespace = files.manifests.some(
      ({ list, object }) => list === "namespaces" && object.metadata.name === flags.namespace,
    );
    if (!createsNamespace) await checkNamespace(cluster);
    const applied = proposalToApply(files, snapshot, {
      isNamespaceChosen: flags.namespace !== undefined,
    });
    const proposal = flags.prune
      ? withPruning(applied, await readRenames(cluster, applied), snapshot)
      : applied;
    const view = await viewFor(cluster, proposal.change);
    await printPrediction({ ...cluster, view }, flags, proposal);
  },
  parameters: {
    flags: {
      ...fileFlags,
      prune: toggle("Count renamed or moved Services, and Herald's missing resources, as deleted"),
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
    const named = parseReferences(references, where);
    const { manifests, others } = await readManifests(cluster, flags, ["delete"]);
    const proposal = proposalToDelete(
      { manifests: [...named.manifests, ...manifests], others: [...named.others, ...others] },
      cluster.view.snapshot,
      { isNamespaceChosen: flags.namespace !== undefined },
    );
    const view = await viewFor(cluster, proposal.change);
    const missing = missingObjects(view.snapshot, named.manifests);
    if (missing.length > 0) {
      throw new CliError(
        `Can't find ${listOf(missing.map(nameOf))}. Check the name and the namespace.`,
      );
    }
    await checkNamespace(cluster);
    await printPrediction({ ...cluster, view }, flags, proposal);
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

/** @param words those after `simulate` that a suggested command repeats */
async function readManifests(
  { context, namespace }: Cluster,
  flags: FileFlags,
  [verb = "", ...rest]: readonly string[],
): Promise<FileObjects> {
  const { filename: paths = [], recursive } = flags;
  const files = await Promise.all(paths.map((path) => context.readFiles(path, { recursive })));
  const chosen = flags.namespace === undefined ? "" : shell` --namespace ${flags.namespace}`;
  const command = [shell`kubectl herald simulate ${verb} -f -`, ...rest].join(" ") + chosen;
  const parsed = parseManifests(files.flat(), namespace, command);
  // A pipeline must not pass because the program that renders its manifests has failed.
  if (paths.length > 0 && parsed.manifests.length + parsed.others.length === 0) {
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
  proposal: Proposal,
): Promise<void> {
  const { change, unknown } = proposal;
  const { applied, deleted } = change;
  const predicted = predictChange(cluster.view, change, await readServiceCidrs(cluster, applied));
  const { serviceCount } = predicted;
  const effects = bySeverity([
    ...proposal.effects,
    ...unknown.map(({ effect }) => effect),
    ...withDoubts(predicted.effects, unknown).map((each) =>
      flags.acceptAssumptions ? accepted(each) : each,
    ),
  ]);
  const skipped = proposal.skipped.map(({ kind }) => kind);
  const checked = applied.length + deleted.length + proposal.others.length - skipped.length;
  const sentences = [
    `Checked ${countOf(checked, "object")} against ${countOf(serviceCount, "Service")}.`,
  ];
  if (proposal.verb === "apply" && deleted.length > 0) {
    sentences.push(`Counted as deleted: ${listOf(deleted.map(nameOf), Infinity)}.`);
  }
  if (skipped.length > 0) {
    const kinds = listOf([...new Set(skipped)]);
    sentences.push(`Skipped ${countOf(skipped.length, "object")} of other kinds: ${kinds}.`);
  }
  const prediction = {
    effects,
    notChecked: notCheckedFor(proposal, predicted, heraldVersion),
    applied: applied.map(nameOf),
    deleted: deleted.map(nameOf),
    skipped: skipped.length,
  };
  print(cluster.context, flags, predictionResult(prediction, sentences.join(" ")));
}

function accepted(effect: Effect): Effect {
  return effect.reason === ASSUMPTION ? { ...effect, severity: "warning", nextStep: "" } : effect;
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
