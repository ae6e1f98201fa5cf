/**
 * The leader of a Service has no usable interface for it. Only its speaker knows,
 * and reports it as an event.
 */
import { advertisementsFor } from "../../placement/eligibility.ts";
import { type ClusterView, type ServiceEntry, subjectKey } from "../cluster/cluster-view.ts";
import type { Explanation } from "../explanation.ts";
import { listOf } from "../wording.ts";
import { poolOfService } from "./service-state.ts";

export function explainInterfaces(
  { object, info }: ServiceEntry,
  { cluster, events, snapshot: { namespace } }: ClusterView,
): Explanation | undefined {
  const latest = events
    .get(subjectKey({ ...object.metadata, kind: "Service" }))
    ?.findLast(({ reason }) => reason === "announceFailed" || reason === "nodeAssigned");
  const pool = poolOfService(info, cluster);
  if (latest?.reason !== "announceFailed" || pool === undefined) return undefined;
  const where = latest.source?.host ?? "The leader";
  const limited = advertisementsFor(info, pool, cluster.parts.config.l2Advertisements).filter(
    ({ interfaces }) => interfaces.length > 0,
  );
  const [first] = limited;
  if (first === undefined) {
    return {
      reason: "NoUsableInterface",
      message: `${where} has no interface that can announce the address.`,
      nextStep: "Check that its network interface is up, and that the speakers don't exclude it.",
    };
  }
  const names = listOf(limited.flatMap(({ interfaces }) => interfaces));
  return {
    reason: "NoUsableInterface",
    message:
      `${where} should announce the address, but it has none of the interfaces in the ` +
      `L2Advertisement: ${names}.`,
    nextStep: "Correct the interfaces, or remove the field to use all of them.",
    command: `kubectl edit l2advertisement ${first.name} --namespace ${namespace}`,
  };
}
