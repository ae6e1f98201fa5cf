/**
 * The details of one Service. The page requests them only for the selected Service, because
 * computing and sending them for thousands would take too long.
 */

import { splitKey } from "../../../lib/kube/objects.ts";
import { serviceKeyOfSlice } from "../../../lib/placement/object-info.ts";
import { shell, type ShellCommand } from "../../../lib/shell-command.ts";
import { backupOf, type BackupReport } from "../../diagnosis/reports/backup-report.ts";
import { problemsOfService } from "../../diagnosis/reports/problems-of-service.ts";
import { serviceReport, type ServiceReport } from "../../diagnosis/reports/service-report.ts";
import { reportOf } from "../../diagnosis/summary/cluster-report.ts";
import { type Finding, findingsOf } from "../../diagnosis/summary/findings.ts";
import type { ClusterView } from "../../diagnosis/view/cluster-view.ts";

/** What the page's side panel shows about the selected Service. */
export interface ServiceDetails extends ServiceReport {
  /** What `explain` reports about the Service, and about the objects that it depends on. */
  readonly problems: readonly Finding[];
  /** The Service's ports, each in the form "80/TCP". */
  readonly ports: readonly string[];
  /**
   * Whether the Service has `externalTrafficPolicy: Local`, so a node forwards only to its own
   * pods.
   */
  readonly isLocal: boolean;
  readonly pods: readonly PodEndpoint[];
  /** The nodes that take over if the leader fails. */
  readonly backup?: BackupReport;
  /** Explains the Service in a terminal. */
  readonly command?: ShellCommand;
}

/** One pod of a Service, as its EndpointSlice lists it. */
export interface PodEndpoint {
  readonly address: string;
  readonly node: string | undefined;
  readonly isReady: boolean;
}

/**
 * Returns the details of the Service with this "namespace/name". Undefined if Herald doesn't handle
 * such a Service.
 */
export function serviceDetailsOf(name: string, view: ClusterView): ServiceDetails | undefined {
  const entry = view.services.get(name);
  if (entry === undefined) return undefined;
  const service = splitKey(name);
  const backup = backupOf(name, view);
  return {
    ...serviceReport(entry, view),
    problems: findingsOf(problemsOfService(name, reportOf(view).problems, view), view),
    ports: entry.ports,
    isLocal: entry.info.localTraffic,
    pods: podsOf(name, view),
    command: shell`kubectl herald explain ${service.name} -n ${service.namespace}`,
    ...(backup === undefined ? {} : { backup }),
  };
}

function podsOf(name: string, { snapshot }: ClusterView): PodEndpoint[] {
  const slices = snapshot.endpointSlices.filter((slice) => serviceKeyOfSlice(slice) === name);
  // Use the slices of only one family, because a dual-stack Service lists each pod in both.
  const [family] = slices.map(({ addressType }) => addressType).sort();
  return slices
    .filter(({ addressType }) => addressType === family)
    .flatMap(({ endpoints }) => endpoints ?? [])
    .map(({ addresses, nodeName, conditions }) => ({
      address: addresses[0] ?? "",
      node: nodeName,
      isReady: conditions?.ready !== false,
    }));
}
