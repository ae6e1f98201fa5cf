/** BGP sessions that aren't established, or that don't announce everything. */
import type { ClusterView } from "../cluster/cluster-view.ts";
import type { Problem } from "../problem.ts";

export function sessionProblems({ snapshot: { namespace }, cluster }: ClusterView): Problem[] {
  // The state is unknown if the node is down, which is a problem of its own.
  return cluster.parts.sessions
    .filter(
      ({ state, lastError }) =>
        state !== "Unknown" && (state !== "Established" || lastError !== ""),
    )
    .map(({ node, peer, state, lastError }) => ({
      severity: state === "Established" ? "warning" : "error",
      subject: { kind: "Node", name: node },
      reason: "BgpSessionDown",
      message:
        state === "Established"
          ? `The BGP session of ${node} with ${peer} has a problem: ${lastError}`
          : `The BGP session of ${node} with ${peer} isn't established. ${lastError}`.trimEnd(),
      nextStep: "Check the BGPPeer, port 179, and the configuration of the router.",
      command: `kubectl get bgpsessionstates --namespace ${namespace}`,
    }));
}
