/**
 * Problems that speakers and controllers report: closed ports, and other programs or machines that
 * use a Service's address.
 */

import { namespacedNameOf } from "../../kube/objects.ts";
import {
  CONTESTED_MS,
  type ContestedService,
  CONTESTS,
  CONTROLLER_STATE,
} from "../../status/contested-services.ts";
import { describeConflict } from "../../status/network-faults.ts";
import { fieldsOf } from "../../status/parse-statuses.ts";
import { reportAbout } from "../cluster/speaker-reports.ts";
import type { Problem } from "../problem.ts";
import { named } from "../reachability/service-state.ts";
import { unreachableSpeakers } from "../reports/unreachable-speakers.ts";
import type { ClusterView, ServiceEntry } from "../view/cluster-view.ts";

export function networkProblems(view: ClusterView): Problem[] {
  return [
    ...unreachableSpeakers(view),
    ...[...view.services.values()].flatMap((entry) => conflictOf(view, entry)),
    ...contestedServices(view),
  ];
}

/** Another machine that uses the address of the Service. */
function conflictOf({ reports }: ClusterView, entry: ServiceEntry): Problem[] {
  const conflict = reportAbout(entry.info.ingress, reports.conflicts);
  if (conflict === undefined) return [];
  const { namespace, name } = namespacedNameOf(entry.object.metadata);
  const subject = { kind: "Service", namespace, name };
  return [{ severity: "error", subject, ...describeConflict(conflict) }];
}

function contestedServices({ snapshot, services }: ClusterView): Problem[] {
  const state = snapshot.configurationStates.find(
    ({ metadata }) => metadata.name === CONTROLLER_STATE,
  );
  // The CRD's schema guarantees the shape.
  const contested = (fieldsOf(state?.status)["contestedServices"] ?? []) as ContestedService[];
  return contested
    .filter(({ at }) => Date.parse(snapshot.at) - Date.parse(at) <= CONTESTED_MS)
    .filter(({ service }) => services.has(service))
    .map(aboutContested);
}

function aboutContested({ service: key, reason }: ContestedService): Problem {
  const { namespace, name, service } = named({ key });
  return {
    severity: reason === "StatusContested" ? "error" : "warning",
    subject: { kind: "Service", namespace, name },
    ...CONTESTS[reason],
    command: `kubectl get service ${service} --output yaml --show-managed-fields`,
  };
}
