/**
 * Problems that speakers and controllers report: closed ports, and other programs or machines that
 * use a Service's address.
 */
import {
  CONTESTED_MS,
  type ContestedService,
  CONTROLLER_STATE,
  STATUS_CONTESTED,
} from "../../placement/contested-services.ts";
import { describeConflict, describeUnreachable } from "../../placement/network-faults.ts";
import type { ClusterView, ServiceEntry } from "../cluster/cluster-view.ts";
import { reportAbout } from "../cluster/speaker-reports.ts";
import { fieldsOf } from "../cluster/speaker-statuses.ts";
import type { Problem } from "../problem.ts";
import { poolOfService } from "../reachability/service-state.ts";

export function networkProblems(view: ClusterView): Problem[] {
  return [
    ...unreachableSpeakers(view),
    ...[...view.services.values()].flatMap((entry) => conflictOf(view, entry)),
    ...contestedServices(view).map(aboutContested),
  ];
}

/** The speakers that report that they can't reach others. */
export function unreachableSpeakers({ reports }: ClusterView): Problem[] {
  return [...reports.unreachable].map(([name, others]) => ({
    severity: "error",
    subject: { kind: "Node", name },
    ...describeUnreachable(name, others, reports.withOtherKey.has(name)),
  }));
}

/** Another machine that uses the address of the Service. */
function conflictOf({ reports, cluster }: ClusterView, entry: ServiceEntry): Problem[] {
  const conflict = reportAbout(entry.info.ingress, reports.conflicts);
  if (conflict === undefined) return [];
  const { namespace = "", name } = entry.object.metadata;
  const pool = poolOfService(entry.info, cluster)?.name;
  const command = `kubectl edit ipaddresspool ${pool} --namespace ${cluster.parts.namespace}`;
  return [
    {
      severity: "error",
      subject: { kind: "Service", namespace, name },
      ...describeConflict(conflict),
      ...(pool === undefined ? {} : { command }),
    },
  ];
}

function contestedServices({ snapshot, services }: ClusterView): ServiceEntry[] {
  const state = snapshot.configurationStates.find(
    ({ metadata }) => metadata.name === CONTROLLER_STATE,
  );
  // The CRD's schema guarantees the shape.
  const contested = (fieldsOf(state?.status)["contestedServices"] ?? []) as ContestedService[];
  return contested
    .filter(({ at }) => Date.parse(snapshot.at) - Date.parse(at) <= CONTESTED_MS)
    .flatMap(({ service }) => services.get(service) ?? []);
}

function aboutContested({ object }: ServiceEntry): Problem {
  const { namespace = "", name } = object.metadata;
  return {
    severity: "error",
    subject: { kind: "Service", namespace, name },
    ...STATUS_CONTESTED,
    command:
      `kubectl get service ${name} --namespace ${namespace} ` +
      "--output yaml --show-managed-fields",
  };
}
