/** The nodes that Herald uses, and that MetalLB excludes for any value of the exclusion label. */
import { type Node, splitKey } from "../../../lib/kube/objects.ts";
import { EXCLUDE_LABEL, isExcluded, isLastResort } from "../../../lib/placement/exclusion-label.ts";
import { shell } from "../../../lib/shell-command.ts";
import { listOf } from "../../../lib/wording.ts";
import type { Effect } from "../change/effect.ts";
import { lossOf, Outcomes } from "../serving/outcomes.ts";
import { viewOf } from "../view/cluster-view.ts";
import { isBefore, type MetalLbRelease, SINCE } from "./metallb-release.ts";
import { installationSubject } from "./procedure.ts";

/**
 * An error for each Service that only such nodes serve, and one effect with the command that
 * removes their label. It assumes that MetalLB gets Herald's `speaker.ignoreExcludeLB`.
 */
export function exclusionEffects(herald: Outcomes, release: MetalLbRelease): Effect[] {
  const { snapshot, cluster } = herald.view;
  const { speakers } = cluster.parts;
  const { settings } = speakers;
  const labeled = cluster.parts.nodes
    .filter(({ name, labels }) => speakers.all.has(name) && labels[EXCLUDE_LABEL] !== undefined)
    .filter(({ labels }) => !isExcluded(labels, settings) || isLastResort(labels, settings));
  if (labeled.length === 0 || isBefore(release, SINCE.exclusionLabel)) return [];
  const subject = installationSubject(snapshot);
  if (settings.ignoreExcludeLb && !isBefore(release, SINCE.ignoreExcludeLbFlag)) {
    const names = listOf(labeled.map(({ name }) => name));
    const message = `Herald uses ${names} despite the label ${EXCLUDE_LABEL}.`;
    const nextStep = "Check that MetalLB's values have speaker.ignoreExcludeLB: true too.";
    return [{ severity: "warning", subject, reason: "NeedsHelmValue", message, nextStep }];
  }

  const lost = lostWithout(new Set(labeled.map(({ name }) => name)), herald);
  const needed = new Set(
    lost.flatMap((key) => herald.view.table.firstRowOf(key)?.candidates ?? []).map((c) => c.node),
  );
  // A last resort that no Service needs gets no traffic today either.
  const names = labeled
    .filter(({ name, labels }) => needed.has(name) || !isLastResort(labels, settings))
    .map(({ name }) => name);
  if (names.length === 0) return [];
  return [
    {
      severity: lost.length > 0 ? "error" : "warning",
      subject,
      reason: "ExcludedNodes",
      message: `MetalLB wouldn't use ${listOf(names)}, because of the label ${EXCLUDE_LABEL}.`,
      nextStep: "Remove the label. On Talos, remove it from the machine configuration.",
      command: shell`kubectl label nodes ${names} ${`${EXCLUDE_LABEL}-`}`,
    },
    ...lost.map((key): Effect => ({
      severity: "error",
      subject: { kind: "Service", ...splitKey(key) },
      reason: "NoLongerAnnounced",
      message: "Would no longer be announced, because MetalLB excludes each node that can do that.",
      nextStep: "",
    })),
  ];
}

/** The Services that are no longer served once MetalLB excludes these nodes. */
function lostWithout(labeled: ReadonlySet<string>, herald: Outcomes): string[] {
  const { snapshot, cluster, services, table } = herald.view;
  const { speakers } = cluster.parts;
  // Most Services have another candidate, and placing all of them again would take long.
  const atRisk = [...services.values()].filter(({ info }) => {
    const candidates = table.firstRowOf(info.key)?.candidates ?? [];
    const hasOther = candidates.some(({ node }) => !labeled.has(node) && speakers.all.has(node));
    return info.sharesAddress || !hasOther;
  });
  const nodes = snapshot.nodes.map(asMetalLbSeesIt);
  const metalLb = new Outcomes(
    viewOf(
      { ...snapshot, nodes, services: atRisk.map(({ object }) => object) },
      { ...speakers, settings: { ...speakers.settings, ignoreExcludeLb: false } },
    ),
  );
  return atRisk.map(({ info }) => info.key).filter((key) => lossOf(key, herald, metalLb));
}

function asMetalLbSeesIt(node: Node): Node {
  const { labels } = node.metadata;
  if (labels?.[EXCLUDE_LABEL] === undefined) return node;
  return {
    ...node,
    metadata: { ...node.metadata, labels: { ...labels, [EXCLUDE_LABEL]: "true" } },
  };
}
