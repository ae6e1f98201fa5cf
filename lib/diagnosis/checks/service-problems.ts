/** Services without an address, or with one that isn't reachable. */

import { namespacedNameOf, splitKey } from "../../kube/objects.ts";
import type { Problem } from "../problem.ts";
import { CHECK_POD_NETWORK } from "../reachability/partial-failure.ts";
import { isOnPurpose } from "../reachability/result.ts";
import { assignmentOf, type ServiceReport } from "../reports/service-report.ts";
import type { ClusterView } from "../view/cluster-view.ts";

const CHECK_THE_PORT =
  "Try the silent port from a client. If that works, only the nodes are blocked, and nothing is " +
  "wrong. Otherwise, check that NetworkPolicies and firewalls allow that port and its targetPort.";

export function serviceProblems(view: ClusterView, reports: readonly ServiceReport[]): Problem[] {
  return [...reachabilityProblems(view, reports), ...refusedRequests(view)];
}

function reachabilityProblems(
  { services }: ClusterView,
  reports: readonly ServiceReport[],
): Problem[] {
  return reports
    .filter(({ state }) => state !== "starting")
    .flatMap(({ service, problem, proof, summary }): Problem[] => {
      const { namespace, name } = splitKey(service);
      const subject = { kind: "Service", namespace, name };
      if (problem !== undefined) {
        return [{ severity: isOnPurpose(problem) ? "warning" : "error", subject, ...problem }];
      }
      // With the policy Local, it's no problem if all ports are silent. Pods then see the addresses
      // of clients, so a NetworkPolicy may allow the clients and block the testing node.
      const isLocal = services.get(service)?.info.localTraffic === true;
      if (proof === "partlySilent" || (proof === "silent" && !isLocal)) {
        return [
          {
            severity: "warning",
            subject,
            reason: "ConnectionTimeout",
            message: summary,
            nextStep: proof === "silent" ? CHECK_POD_NETWORK : CHECK_THE_PORT,
            command: `kubectl get networkpolicies --namespace ${namespace}`,
          },
        ];
      }
      return [];
    });
}

/** Services that keep an address other than the one that they request. */
function refusedRequests({ services }: ClusterView): Problem[] {
  return [...services.values()].flatMap(({ object: { metadata, status } }): Problem[] => {
    const { namespace, name } = namespacedNameOf(metadata);
    const subject = { kind: "Service", namespace, name };
    const condition = assignmentOf(status);
    if (condition?.reason !== "RequestRefused") return [];
    return [
      {
        severity: "warning",
        subject,
        reason: condition.reason,
        message: condition.message,
        nextStep: "",
      },
    ];
  });
}
