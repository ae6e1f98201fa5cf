/**
 * Checks for Services that were deleted, but stay because of a finalizer. Herald itself sets no
 * finalizer.
 */

import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { namespacedNameOf } from "../../../lib/kube/objects.ts";
import { shell } from "../../../lib/shell-command.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/**
 * How long a deletion may take before it's reported. A running controller usually removes its
 * finalizer well within this time. A shorter time would report ordinary deletions.
 */
const STUCK_AFTER_MS = 30_000;

/** Returns a warning for each of Herald's Services that still exists long after its deletion. */
export function deletionProblems({ snapshot, services }: ClusterView): Problem[] {
  return [...services.values()].flatMap(({ object: { metadata } }): Problem[] => {
    const { deletionTimestamp } = metadata;
    if (deletionTimestamp === undefined) return [];
    if (Date.parse(snapshot.at) - Date.parse(deletionTimestamp) < STUCK_AFTER_MS) return [];

    const { namespace, name } = namespacedNameOf(metadata);
    return [
      {
        severity: "warning",
        subject: { kind: "Service", namespace, name },
        reason: "StuckInDeletion",
        message: "The Service was deleted, but a finalizer keeps it, so its IP isn't released.",
        nextStep:
          "If metadata.finalizers has service.kubernetes.io/load-balancer-cleanup from a load " +
          "balancer that no longer runs, such as k3s's ServiceLB, remove that entry. " +
          "For any other finalizer, check the controller that set it.",
        command: shell`kubectl edit service ${name} --namespace ${namespace}`,
      },
    ];
  });
}
