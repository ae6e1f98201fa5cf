/** Turns a user's files into the change that they make, and into what they leave open. */

import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { keyOf } from "../../../lib/kube/objects.ts";
import { fieldsOf } from "../../../lib/status/parse-statuses.ts";
import { countOf } from "../../../lib/wording.ts";
import type { ProposedChange } from "../change/changed-snapshot.ts";
import type { Effect } from "../change/effect.ts";
import { isConfiguration, type Manifest } from "../change/manifest.ts";
import type { FileObjects, OtherObject } from "./files.ts";
import { installsHerald, releaseChangeOf, removalEffect } from "./own-release.ts";
import { missingConfiguration, possibleRenames, type Rename } from "./pruning.ts";
import { type SortedManifests, sortManifests } from "./unknown-objects.ts";

/** A change, as far as the files show it. */
export interface Proposal extends SortedManifests {
  readonly verb: "apply" | "delete";
  readonly change: ProposedChange;
  /** The effects that need no prediction. Those of `unknown` aren't among them. */
  readonly effects: readonly Effect[];
  readonly others: readonly OtherObject[];
  /** Those of `others` that aren't a part of Herald's installation. */
  readonly skipped: readonly OtherObject[];
  /** Whether the files apply one of Herald's resources. */
  readonly hasConfiguration: boolean;
  /** The missing Services that have a successor, but whose owner the files don't show. */
  readonly perhapsReplaced?: readonly string[];
}

type NamespaceChoice = Parameters<typeof sortManifests>[2];

/** The change that applying the files makes. */
export function proposalToApply(
  { manifests, others }: FileObjects,
  snapshot: Snapshot,
  choice: NamespaceChoice,
): Proposal {
  const sorted = sortManifests(manifests, snapshot, choice);
  const { applied, loadBalancerClass, unknown } = releaseChangeOf(others, snapshot);
  return {
    ...sorted,
    unknown: [...sorted.unknown, ...unknown],
    verb: "apply",
    change: { applied: [...sorted.known, ...applied], deleted: [], loadBalancerClass },
    effects: [],
    others,
    skipped: others.filter((each) => !installsHerald(each, snapshot)),
    hasConfiguration: manifests.some(({ list }) => isConfiguration(list)),
  };
}

/** The change that deleting the objects makes. Only their names count. */
export function proposalToDelete(
  { manifests, others }: FileObjects,
  snapshot: Snapshot,
  choice: NamespaceChoice,
): Proposal {
  const named = manifests.map((manifest) => {
    const { metadata, spec } = manifest.object;
    const { name, namespace } = metadata;
    const isExposed = fieldsOf(spec)["type"] === "LoadBalancer";
    const object = {
      metadata: { name, ...(namespace !== undefined && { namespace }) },
      ...(isExposed && { spec: { type: "LoadBalancer" } }),
    };
    return { ...manifest, object };
  });
  const sorted = sortManifests(named, snapshot, choice);
  return {
    ...sorted,
    verb: "delete",
    change: { applied: [], deleted: sorted.known },
    effects: others.flatMap((each) => removalEffect(each, snapshot) ?? []),
    others,
    skipped: others.filter((each) => removalEffect(each, snapshot) === undefined),
    hasConfiguration: false,
  };
}

/** The proposal, with the deletion of these Services, and of the configuration that it lacks. */
export function withPruning(
  proposal: Proposal,
  renames: readonly Rename[],
  snapshot: Snapshot,
): Proposal {
  const missing = missingConfiguration(snapshot, proposal);
  const wouldDeleteAll = !proposal.hasConfiguration && missing.length > 0;
  const services = renames.map(({ former }): Manifest => ({ list: "services", object: former }));
  const renamed = new Map(renames.map(({ former, successors }) => [keyOf(former), successors]));
  return {
    ...proposal,
    perhapsReplaced: possibleRenames(snapshot, proposal)
      .map(({ former }) => keyOf(former))
      .filter((key) => !renamed.has(key)),
    change: {
      ...proposal.change,
      deleted: [...(wouldDeleteAll ? [] : missing), ...services],
      renamed,
    },
    effects: wouldDeleteAll ? [withoutOwnObjects(missing, snapshot)] : [],
  };
}

function withoutOwnObjects(missing: readonly Manifest[], { namespace }: Snapshot): Effect {
  return {
    severity: "unknown",
    subject: { kind: "Namespace", name: namespace },
    reason: "NoConfiguration",
    message:
      "The files have no pool, advertisement, or BGP resource, so --prune would count all of " +
      `yours as deleted: ${countOf(missing.length, "object")}.`,
    nextStep:
      "Add the files that have them with another -f, or leave out --prune. If you do delete " +
      "them, check that with 'kubectl herald simulate delete'.",
  };
}
