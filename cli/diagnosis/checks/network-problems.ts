/**
 * Checks for the network faults that speakers report about their nodes, and for other programs that
 * overwrite what Herald writes into Services.
 */

import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { splitKey } from "../../../lib/kube/objects.ts";
import { shell } from "../../../lib/shell-command.ts";
import {
  CONTESTED_ENTRY_TTL_MS,
  type ContestedService,
  OVERWRITE_FAULTS,
  CONTROLLER_STATE,
} from "../../../lib/status/contested-services.ts";
import {
  describeKubeProxyFailure,
  describeUnreachable,
  UPDATE_PLUGIN,
} from "../../../lib/status/network-faults.ts";
import { describeNftablesProblem } from "../../../lib/status/nftables-problems.ts";
import { fieldsOf } from "../../../lib/status/parse-statuses.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/**
 * Reports speakers that can't reach other speakers or have a problem with their nftables rules or
 * their kube-proxy, and Services that another program has recently overwritten.
 */
export function networkProblems(view: ClusterView): Problem[] {
  return [...reportedBySpeakers(view), ...overwrittenServices(view)];
}

/**
 * Returns a warning for each fault in the SpeakerStatuses. The speaker that reaches the fewest
 * other speakers comes first, because its node is the likely cause.
 */
function reportedBySpeakers({ cluster: { reports } }: ClusterView): Problem[] {
  const worstFirst = [...reports.byNode].sort(
    ([, a], [, b]) => (b.unreachableNodes?.length ?? 0) - (a.unreachableNodes?.length ?? 0),
  );
  return worstFirst.flatMap(([name, status]) => {
    const { unreachableNodes: others = [], hasOtherKey = false, firewallProblems = [] } = status;
    const faults = firewallProblems.map((problem) => describeNftablesProblem(name, problem));
    if (status.kubeProxyFails === true) faults.unshift(describeKubeProxyFailure([name]));
    if (others.length > 0) faults.unshift(describeUnreachable(name, others, hasOtherKey));
    const subject = { kind: "Node", name };
    return faults.map((fault): Problem => ({ severity: "warning", subject, ...fault }));
  });
}

function overwrittenServices({ snapshot, services }: ClusterView): Problem[] {
  const state = snapshot.configurationStates.find(
    ({ metadata }) => metadata.name === CONTROLLER_STATE,
  );
  // The cast is safe, because the CRD's schema guarantees the shape of this field.
  const overwritten = (fieldsOf(state?.status)["contestedServices"] ?? []) as ContestedService[];
  return overwritten
    .filter(({ at }) => Date.parse(snapshot.at) - Date.parse(at) <= CONTESTED_ENTRY_TTL_MS)
    .filter(({ service }) => services.has(service))
    .map(aboutOverwrittenService);
}

function aboutOverwrittenService({ service: key, reason }: ContestedService): Problem {
  const { namespace, name } = splitKey(key);
  const fault = Object.hasOwn(OVERWRITE_FAULTS, reason)
    ? OVERWRITE_FAULTS[reason]
    : { reason, message: "Another program keeps changing this Service.", nextStep: UPDATE_PLUGIN };
  return {
    severity: reason === "StatusContested" ? "error" : "warning",
    subject: { kind: "Service", namespace, name },
    ...fault,
    command: shell`kubectl get service ${name} --namespace ${namespace}
      --output yaml --show-managed-fields`,
  };
}
