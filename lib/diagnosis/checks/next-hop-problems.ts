/**
 * Next hops that have no leader or that are a node's own address, nodes without a next hop, and
 * routing loops.
 */
import type { ClusterView } from "../cluster/cluster-view.ts";
import { planNextHops } from "../planning/rebalance.ts";
import type { Problem } from "../problem.ts";
import { listOf } from "../wording.ts";

const ROUTING_LOOP: Omit<Problem, "subject"> = {
  severity: "warning",
  reason: "RoutingLoop",
  message:
    "There is a routing loop: packets to unassigned addresses bounce between your router and " +
    "the nodes. A few senders can saturate your network this way.",
  nextStep:
    "Add a rule against routing loops to your router, as the guide on next hops describes. " +
    "This command prints the rule for Linux.",
  command: "kubectl herald next-hops",
};

export function nextHopProblems(view: ClusterView): Problem[] {
  const { namespace, nodes } = view.snapshot;
  const { parts } = view.cluster;
  const idleNodes = idleNodesOf(view);
  const owners = new Map(
    nodes.flatMap(({ metadata, status }) =>
      (status?.addresses ?? []).map(({ address }) => [address, metadata.name]),
    ),
  );
  return parts.config.l2Advertisements.flatMap(({ name, nextHops = [] }) => {
    const subject = { kind: "L2Advertisement", namespace, name };
    const hops = parts.nextHops.filter(({ address }) => nextHops.includes(address));
    const problems: Problem[] = hops
      .filter(({ address }) => owners.has(address))
      .map(({ address }) => ({
        severity: "error",
        subject,
        reason: "NodeAddressIsNextHop",
        message:
          `The next hop ${address} is the address of ${owners.get(address)}. ` +
          "If this node fails, another one takes over the address, " +
          "and the node can't rejoin the network.",
        nextStep: "Remove the address from the route on your router, and then from nextHops.",
        command: `kubectl edit l2advertisement ${name} --namespace ${namespace}`,
      }));
    const broken = hops
      .filter(
        ({ node, result }) => node === undefined || result === "NoHost" || result === "OtherHost",
      )
      .map(({ address }) => address);
    if (broken.length > 0) {
      problems.push({
        severity: "error",
        subject,
        reason: "NextHopFails",
        message:
          `No node answers for ${listOf(broken)}, or another machine does. ` +
          "Connections that your router sends there fail.",
        nextStep: "Find out which machine answers, and give it another address.",
        command: `kubectl herald who-has ${broken[0]}`,
      });
    }
    if (hops.some(({ result }) => result === "RoutingLoop")) {
      problems.push({ ...ROUTING_LOOP, subject });
    }
    const idle = [...new Set(nextHops.flatMap((address) => idleNodes.get(address) ?? []))].sort();
    if (idle.length > 0) {
      const verb = idle.length === 1 ? "has" : "have";
      problems.push({
        severity: "warning",
        subject,
        reason: "IdleNode",
        message: `${listOf(idle)} ${verb} no next hop, so routers send no traffic there.`,
        nextStep:
          "This command rebalances the next hops. " +
          "It asks for confirmation, because each move breaks connections. " +
          "To exclude nodes on other subnets, use nodeSelectors.",
        command: "kubectl herald rebalance",
      });
    }
    return problems;
  });
}

/** Nodes without a next hop. The keys are the next hops that a rebalance would give them. */
function idleNodesOf(view: ClusterView): ReadonlyMap<string, string> {
  const busy = new Set(view.cluster.parts.nextHops.map(({ node }) => node));
  return new Map(
    planNextHops(view).flatMap(({ addresses, to }) =>
      busy.has(to) ? [] : addresses.map((address) => [address, to] as const),
    ),
  );
}
