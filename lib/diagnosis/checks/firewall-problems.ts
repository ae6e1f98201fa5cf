/** The nodes on which connection draining or ping is turned on, but doesn't work. */
import { describeFirewallProblem } from "../../status/firewall-problems.ts";
import type { Problem } from "../problem.ts";
import type { ClusterView } from "../view/cluster-view.ts";

export function firewallProblems({ cluster: { reports } }: ClusterView): Problem[] {
  return reports.firewallProblems.map(({ node, ...problem }) => ({
    severity: "warning",
    subject: { kind: "Node", name: node },
    ...describeFirewallProblem(node, problem),
  }));
}
