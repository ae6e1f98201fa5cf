/** The report of a snapshot, and short forms of it, for tests. */
import { snapshotWith } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { viewOf } from "../view/cluster-view.ts";
import { type ClusterReport, reportOf } from "./cluster-report.ts";

/** Runs all checks on a snapshot of the cluster's objects, and returns the report. */
export function explainCluster(snapshot: Snapshot): ClusterReport {
  return reportOf(viewOf(snapshot));
}

/**
 * Diagnoses the fake cluster with these changes, and returns a line for each problem, such as
 * "error NoPods Service/web".
 */
export function problemsOf(changes: Partial<Snapshot>): string[] {
  return explainCluster(snapshotWith(changes)).problems.map(
    ({ severity, reason, subject: { kind, name } }) => `${severity} ${reason} ${kind}/${name}`,
  );
}
