/**
 * Controller replicas that would fail together. The plugin shows this as advice, not as a
 * problem.
 */

import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { isNotReady } from "../../../lib/placement/object-info.ts";
import { shell, type ShellCommand } from "../../../lib/shell-command.ts";
import { isReady, heraldPodsOf } from "../../../lib/status/herald-pods.ts";

/** The advice for a cluster in which all ready controller replicas run on `node`. */
export interface SingleNodeControllers {
  readonly node: string;
  readonly message: string;
  readonly nextStep: string;
  readonly command: ShellCommand;
}

/**
 * Returns the advice to move a controller replica. Undefined unless several replicas are ready, all
 * run on one node, and another node is schedulable.
 */
export function singleNodeControllersOf({
  namespace,
  nodes,
  pods,
}: Snapshot): SingleNodeControllers | undefined {
  const [first, ...others] = heraldPodsOf(pods, "controller").filter(isReady);
  const node = first?.spec?.nodeName;
  if (first === undefined || node === undefined || others.length === 0) return undefined;
  if (others.some(({ spec }) => spec?.nodeName !== node)) return undefined;
  const open = nodes.filter((each) => !isNotReady(each) && each.spec?.unschedulable !== true);
  if (open.every(({ metadata }) => metadata.name === node)) return undefined;
  return {
    node,
    message:
      "If that node fails, VIPs still fail over, but no controller takes its pods out of their " +
      "Services, or assigns addresses. Kubernetes doesn't move a running pod to another node.",
    nextStep:
      "Delete one replica. Its replacement prefers another node, " +
      "if the controller's nodeSelector, affinity, and tolerations allow one.",
    command: shell`kubectl delete pod ${first.metadata.name} --namespace ${namespace}`,
  };
}
