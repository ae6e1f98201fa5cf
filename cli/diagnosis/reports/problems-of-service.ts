/**
 * The problems of a cluster that concern one Service. `explain` and the live page select from the
 * list that `doctor` prints, and have no checks of their own. A problem counts unless its subject
 * is known to be unrelated, so a new check needs no change here.
 */

import { isAbout, type Problem } from "../../../lib/diagnosis/problem.ts";
import { poolOfService } from "../../../lib/diagnosis/reachability/service-state.ts";
import { isOfClass } from "../../../lib/reasons/reasons.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { assignmentConditionOf } from "./service-report.ts";

/**
 * Selects the problems that are about this Service, or about an object that it may depend on.
 *
 * @param key the Service's "namespace/name". Herald doesn't have to handle the Service
 */
export function problemsOfService(
  key: string,
  problems: readonly Problem[],
  view: ClusterView,
): Problem[] {
  const isRelated = relationTo(key, view);
  return problems.filter((problem) =>
    problem.subject.kind === "Service" ? isAbout(key, problem) : isRelated(problem),
  );
}

function relationTo(key: string, { services, cluster }: ClusterView): (each: Problem) => boolean {
  const entry = services.get(key);
  if (entry === undefined) return () => false;
  const pool = poolOfService(entry.info, cluster)?.name;
  if (pool === undefined) {
    const refusal = assignmentConditionOf(entry.object.status)?.reason;
    return (problem) => mayWithholdAddress(problem, refusal);
  }
  const { config, bgp } = cluster.parts;
  const usesBgp = bgp.advertisements.some(({ pools }) => pools.includes(pool));
  // An advertisement with an error isn't in the configuration, and may be meant for this pool.
  const mayInclude = (advertisements: readonly Advertisement[], wanted: string): boolean =>
    advertisements.find(({ name }) => name === wanted)?.pools.includes(pool) ?? true;
  return ({ reason, subject: { kind, name } }) => {
    switch (kind) {
      case "IPAddressPool":
        return name === pool && reason !== "PoolFull";
      case "L2Advertisement":
        return mayInclude(config.l2Advertisements, name);
      case "BGPAdvertisement":
        return mayInclude(bgp.advertisements, name);
      case "Router":
      case "BGPPeer":
      case "BFDProfile":
        return usesBgp;
      default:
        return true;
    }
  };
}

const ANNOUNCING_KINDS = new Set([
  "L2Advertisement",
  "BGPAdvertisement",
  "Router",
  "BGPPeer",
  "BFDProfile",
]);

/** Whether the problem can be the reason why a Service has no address from a pool. */
function mayWithholdAddress(
  { reason, subject: { kind } }: Problem,
  refusal: string | undefined,
): boolean {
  if (kind !== "IPAddressPool") return !ANNOUNCING_KINDS.has(kind);
  if (reason === "PoolFull") return refusal === "NoFreeAddress";
  return isOfClass(reason, "ignoredResource") && !isOfClass(refusal, "addressTaken");
}

interface Advertisement {
  readonly name: string;
  readonly pools: readonly string[];
}
