/** What applying or deleting some objects does to a cluster. The change is judged as a whole. */

import { parseConfig } from "../../../lib/config/parse-config.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { type CustomResource, keyOf } from "../../../lib/kube/objects.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { assumptionEffects } from "./assumptions.ts";
import { changedSnapshot, keysIn, type ProposedChange } from "./changed-snapshot.ts";
import { outcomeOf } from "./cluster-outcome.ts";
import { compareOutcomes } from "./compare-outcomes.ts";
import { bySeverity, type Effect } from "./effect.ts";
import { KnownPods } from "./known-pods.ts";
import { isConfiguration, type Manifest, subjectOf } from "./manifest.ts";
import { clusterFamiliesOf } from "./service-defaults.ts";

/** The result of `predictChange`. */
export interface ChangePrediction {
  readonly effects: readonly Effect[];
  /** How many Services want an IP from Herald before or after the change. */
  readonly serviceCount: number;
  /** The Services ("namespace/name") with an IP, but with a selector that none has today. */
  readonly servicesWithAssumedPods: readonly string[];
  readonly views: { readonly before: ClusterView; readonly after: ClusterView };
}

/** Whether the outcome depends on the labels of Namespaces, before or after the change. */
export function needsNamespaces({ pools }: Snapshot, { applied }: ProposedChange): boolean {
  const changed = applied.filter(({ list }) => list === "pools").map(({ object }) => object);
  return [...pools, ...changed].some((pool) =>
    parseConfig({ pools: [pool], l2Advertisements: [] })
      .config.pools.values()
      .some(({ serviceAllocation }) => (serviceAllocation?.namespaceSelectors.length ?? 0) > 0),
  );
}

/**
 * Compares the outcomes of the cluster without and with the change.
 *
 * @param view Its snapshot has all Namespaces if `needsNamespaces` says so.
 * @param serviceCidrs The cluster's ServiceCIDRs, if they are known.
 */
export function predictChange(
  view: ClusterView,
  { applied, deleted, renamed = new Map(), loadBalancerClass }: ProposedChange,
  serviceCidrs: readonly CustomResource[] = [],
): ChangePrediction {
  const { snapshot } = view;
  const isMisplaced = ({ list, object }: Manifest): boolean =>
    isConfiguration(list) && object.metadata.namespace !== snapshot.namespace;
  const changed = changedSnapshot(
    snapshot,
    { applied: applied.filter((each) => !isMisplaced(each)), deleted },
    clusterFamiliesOf(snapshot, serviceCidrs),
  );
  const [before, after] = [outcomeOf(view), outcomeOf(view, changed, loadBalancerClass)];
  const comparison = { before, after, deleted: keysIn("services", deleted), renamed, serviceCidrs };
  const pods = new KnownPods(snapshot);
  const effects = [
    ...applied.filter(isMisplaced).map((each) => misplacedEffect(each, snapshot.namespace)),
    ...missingObjects(snapshot, deleted).map(missingEffect),
    ...compareOutcomes(comparison),
    ...assumptionEffects(comparison, pods),
  ];
  const keys = new Set([...before.services.keys(), ...after.services.keys()]);
  return {
    effects: bySeverity(effects),
    serviceCount: keys.size,
    servicesWithAssumedPods: [...after.services]
      .filter(([, { object }]) => !pods.knowsPodsOf(object))
      .map(([key]) => key),
    views: { before: view, after: after.serving.view },
  };
}

/** The objects that the change deletes, but that the snapshot doesn't have. */
export function missingObjects(snapshot: Snapshot, deleted: readonly Manifest[]): Manifest[] {
  return deleted.filter(
    ({ list, object }) => !snapshot[list].some((each) => keyOf(each) === keyOf(object)),
  );
}

function missingEffect(manifest: Manifest): Effect {
  return {
    severity: "warning",
    subject: subjectOf(manifest),
    reason: "NotFound",
    message: "The cluster has no such object.",
    nextStep: "Check the name and the namespace.",
  };
}

function misplacedEffect(manifest: Manifest, own: string): Effect {
  return {
    severity: "error",
    subject: subjectOf(manifest),
    reason: "WrongNamespace",
    message: `Herald reads its configuration only in the namespace ${own}.`,
    nextStep: `Set metadata.namespace to ${own}. If the manifest has none, --namespace sets it.`,
  };
}
