/**
 * Why a VIP has no leader although a candidate's speaker is ready. Only the speakers know, and they
 * report it in events.
 */
import type { CoreEvent } from "../../kube/objects.ts";
import { ADDRESS_CONFLICT, readConflict } from "../../placement/address-conflict.ts";
import { advertisementsFor, type ServiceInfo } from "../../placement/eligibility.ts";
import { isCurrent } from "../checks/network-problems.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import { splitAdvice } from "../explanation.ts";
import { listOf } from "../wording.ts";
import { type Unreachable, unreachable } from "./result.ts";
import { poolOfService } from "./service-state.ts";

/** The reason of the event in which a speaker reports that no node has a usable interface. */
export const ANNOUNCE_FAILED = "announceFailed";

/**
 * Undefined if the events name no cause.
 *
 * @param events of the Service, the oldest first
 * @param now RFC 3339
 */
export function explainLeaderless(
  info: ServiceInfo,
  cluster: ClusterInfo,
  events: readonly CoreEvent[],
  now: string,
): Unreachable | undefined {
  const pool = poolOfService(info, cluster);
  if (pool === undefined) return undefined;
  const { config, namespace } = cluster.parts;
  const attempt = events.findLast(
    ({ reason }) => reason === ANNOUNCE_FAILED || reason === "nodeAssigned",
  );
  if (attempt?.reason === ANNOUNCE_FAILED) {
    const advertisements = advertisementsFor(info, pool, config.l2Advertisements);
    return explainInterfaces(attempt.source?.host ?? "The leader", advertisements, namespace);
  }
  const conflict = events.findLast(({ reason }) => reason === ADDRESS_CONFLICT);
  if (conflict?.message === undefined || !isCurrent(conflict, now)) return undefined;
  if (!info.ingress.includes(readConflict(conflict.message)?.address)) return undefined;
  const { message, nextStep } = splitAdvice(conflict.message);
  const command = `kubectl edit ipaddresspool ${pool.name} --namespace ${namespace}`;
  return unreachable("AddressConflict", message, nextStep, command);
}

function explainInterfaces(
  node: string,
  advertisements: readonly { readonly name: string; readonly interfaces: readonly string[] }[],
  namespace: string,
): Unreachable {
  const limited = advertisements.filter(({ interfaces }) => interfaces.length > 0);
  const [first] = limited;
  if (first === undefined) {
    return unreachable(
      "NoUsableInterface",
      `${node} has no interface that can announce the address.`,
      "Check that its network interface is up, and that the speakers don't exclude it.",
    );
  }
  const names = listOf(limited.flatMap(({ interfaces }) => interfaces));
  return unreachable(
    "NoUsableInterface",
    `${node} should announce the address, but it has none of the interfaces in the ` +
      `L2Advertisement: ${names}.`,
    "Correct the interfaces, or remove the field to use all of them.",
    `kubectl edit l2advertisement ${first.name} --namespace ${namespace}`,
  );
}
