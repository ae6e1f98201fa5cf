/** Checks for nodes that the speakers report as down or unreachable. */

import type { Problem } from "../../../lib/diagnosis/problem.ts";
import {
  CHOOSE_FAILOVER_TIME,
  describeStaleRoutes,
} from "../../../lib/diagnosis/reachability/stale-routes.ts";
import { shell } from "../../../lib/shell-command.ts";
import { countOf, listOf } from "../../../lib/wording.ts";
import type { ServiceReport } from "../reports/service-report.ts";
import type { ClusterView } from "../view/cluster-view.ts";

const NO_MARKS = "Herald marks no pod as not ready while more than half of the nodes are down.";

/**
 * Returns one problem for all nodes that are down, and a warning for each node that is Ready, but
 * doesn't answer the other nodes.
 */
export function downNodeProblems(view: ClusterView, services: readonly ServiceReport[]): Problem[] {
  return [...aboutDownNodes(view, services), ...view.unreachableNodes.map(aboutUnreachableNode)];
}

function aboutUnreachableNode(name: string): Problem {
  return {
    severity: "warning",
    subject: { kind: "Node", name },
    reason: "NodeUnreachable",
    message:
      `${name} is Ready, but the other nodes get no answer from its IP address. ` +
      "Herald leaves its pods to Kubernetes.",
    nextStep:
      "Check the routes and firewalls between the nodes. " +
      "If the node is at another site, run no speaker there.",
    command: shell`kubectl get node ${name} --output wide`,
  };
}

/**
 * Returns one problem for all nodes that are down. It's an error while connections still go to such
 * a node, through its ready pods or its BGP routes, and otherwise a warning.
 */
function aboutDownNodes(view: ClusterView, services: readonly ServiceReport[]): Problem[] {
  const down = [...view.downNodes.keys()].toSorted();
  if (down.length === 0) return [];
  const isOne = down.length === 1;
  const isMajority = 2 * down.length > view.snapshot.nodes.length;
  const names = listOf(down);
  const affected = services.flatMap(({ service, lostPods }) => (lostPods ? [service] : []));
  const effect =
    ` Pods there still count as ready, so connections to ${countOf(affected.length, "Service")} ` +
    `can fail: ${listOf(affected)}.`;
  const routes = [...view.staleRoutes.values()].flat();
  const isRouted = routes.length > 0;
  return [
    {
      severity: affected.length > 0 || isRouted ? "error" : "warning",
      subject: { kind: isOne ? "Node" : "Nodes", name: names },
      reason: "NodeDown",
      message:
        `${names} ${isOne ? "is" : "are"} down: the other nodes get no answer, not even from ` +
        `the kernel.${affected.length > 0 ? effect : ""}` +
        (isRouted ? ` ${describeStaleRoutes(routes)}` : ""),
      nextStep:
        `Check the power and the network of the ${isOne ? "node" : "nodes"}.` +
        (isMajority && affected.length > 0 ? ` ${NO_MARKS}` : "") +
        (isRouted ? ` ${CHOOSE_FAILOVER_TIME}` : ""),
      command: isOne ? shell`kubectl describe node ${names}` : shell`kubectl get nodes`,
    },
  ];
}
