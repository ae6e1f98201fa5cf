/** Checks the nodeSelectors of advertisements and BGPPeers. */
import { matchesAny } from "../../../lib/config/label-selector.ts";
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { INELIGIBLE_TEXTS } from "../../../lib/diagnosis/reachability/ineligible-nodes.ts";
import { EXCLUDE_LABEL, isExcluded } from "../../../lib/placement/exclusion-label.ts";
import { shell } from "../../../lib/shell-command.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/**
 * Returns a warning for each advertisement or BGPPeer whose nodeSelectors match no node. Also warns
 * of a BGPAdvertisement whose nodes all have the exclusion label, as in a kubeadm or Talos cluster
 * without workers, because no Service shows that fault while layer 2 mode serves it.
 */
export function selectorProblems({ snapshot: { namespace }, cluster }: ClusterView): Problem[] {
  const { nodes, config, bgp, speakers } = cluster.parts;
  const resources = [
    ...config.l2Advertisements.map((resource) => ({ kind: "L2Advertisement", ...resource })),
    ...bgp.advertisements.map((resource) => ({ kind: "BGPAdvertisement", ...resource })),
    ...[...bgp.peers.values()].map((resource) => ({ kind: "BGPPeer", ...resource })),
  ];
  return resources.flatMap(({ kind, name, nodeSelectors }): Problem | [] => {
    const warning = { severity: "warning", subject: { kind, namespace, name } } as const;
    const selected = nodes.filter(({ labels }) => matchesAny(nodeSelectors, labels));
    if (selected.length === 0) {
      return {
        ...warning,
        reason: "NoNodeSelected",
        message: `The nodeSelectors of ${kind} "${name}" match no node, so Herald doesn't use it.`,
        nextStep: "Correct the nodeSelectors, or label a node.",
        command: shell`kubectl get nodes --show-labels`,
      };
    }
    const areAllExcluded = selected.every(({ labels }) => isExcluded(labels, speakers.settings));
    if (kind !== "BGPAdvertisement" || !areAllExcluded) return [];
    return {
      ...warning,
      reason: "OnlyExcludedNodes",
      message:
        `BGPAdvertisement "${name}" selects only nodes with the label ${EXCLUDE_LABEL}, ` +
        "so no node advertises its routes.",
      nextStep: INELIGIBLE_TEXTS.excluded.fix,
      command: shell`kubectl get nodes --show-labels`,
    };
  });
}
