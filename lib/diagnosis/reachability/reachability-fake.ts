/** Judges the Services of a snapshot, for tests. */
import { keyOf } from "../../kube/objects.ts";
import { serviceKeyOfSlice } from "../../placement/object-info.ts";
import { routeStatus } from "../../status/parse-statuses.ts";
import { leadersIn } from "../cluster/leaders.ts";
import { parseCluster } from "../cluster/parse-cluster.ts";
import { snapshotWith } from "../cluster/snapshot-fake.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { reachabilityOf } from "./reachability.ts";
import type { Unreachable } from "./result.ts";
import { backendsOf } from "./service-state.ts";

/** A Service's reachability, in a form that tests can read without narrowing its type. */
interface Verdict {
  /** The extent of a failure that has one, and otherwise the kind of the reachability. */
  readonly state: string | undefined;
  readonly summary: string;
  readonly problem: Unreachable | undefined;
}

/** The reachability of each Service, in the order of the snapshot. */
export function judge(snapshot: Snapshot): { readonly services: readonly Verdict[] } {
  const cluster = parseCluster(snapshot, {});
  const leaders = leadersIn(snapshot, cluster.parts);
  const services = snapshot.services.map((service) => {
    const key = keyOf(service);
    const slices = snapshot.endpointSlices.filter((slice) => serviceKeyOfSlice(slice) === key);
    const routes = snapshot.bgpStatuses.map(routeStatus).filter((each) => each.service === key);
    const state = { ...backendsOf(service, slices), leader: leaders.get(key), routes };
    const result = reachabilityOf(state, cluster);
    const problem = result?.kind === "unreachable" ? result : undefined;
    return { state: problem?.extent ?? result?.kind, summary: result?.message ?? "", problem };
  });
  return { services };
}

/**
 * Judges the Service default/web in the fake cluster with these changes, and returns "reason:
 * message next step". By default, no node reports that it leads the Service.
 */
export function webWith(changes: Partial<Snapshot>): string {
  const [web] = judge(snapshotWith({ l2Statuses: [], ...changes })).services;
  const { reason = "reachable", nextStep = "" } = web?.problem ?? {};
  return `${reason}: ${web?.summary} ${nextStep}`;
}
