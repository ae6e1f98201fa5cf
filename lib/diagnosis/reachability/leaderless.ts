/**
 * Why a VIP has no leader although a candidate's speaker is ready. Only the speakers know, and they
 * report it in their SpeakerStatuses.
 */

import { isIpv6 } from "../../net/ip-address.ts";
import { advertisementsFor, type ServiceInfo } from "../../placement/eligibility.ts";
import { describeConflict } from "../../status/network-faults.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import { reportAbout, type SpeakerReports } from "../cluster/speaker-reports.ts";
import { listOf } from "../wording.ts";
import { type Unreachable, unreachable } from "./result.ts";
import { poolOfService } from "./service-state.ts";

/** Undefined if the speakers report no cause. */
export function explainLeaderless(
  info: ServiceInfo,
  cluster: ClusterInfo,
  reports: SpeakerReports,
): Unreachable | undefined {
  const pool = poolOfService(info, cluster);
  if (pool === undefined) return undefined;
  const { config, namespace } = cluster.parts;
  const node = reportAbout(info.ingress, reports.withoutInterface);
  if (node !== undefined) {
    const advertisements = advertisementsFor(info, pool, config.l2Advertisements);
    return explainInterfaces(node, advertisements, namespace, info);
  }
  const conflict = reportAbout(info.ingress, reports.conflicts);
  if (conflict === undefined) return undefined;
  const { message, nextStep } = describeConflict(conflict);
  return unreachable("AddressConflict", message, nextStep);
}

function explainInterfaces(
  node: string,
  advertisements: readonly { readonly name: string; readonly interfaces: readonly string[] }[],
  namespace: string,
  { ingress }: ServiceInfo,
): Unreachable {
  const needsIpv6 = ingress.some((address) => address !== undefined && isIpv6(address));
  const ipv6 = needsIpv6 ? " To announce an IPv6 address, an interface needs one of its own." : "";
  const limited = advertisements.filter(({ interfaces }) => interfaces.length > 0);
  const [first] = limited;
  if (first === undefined) {
    return unreachable(
      "NoUsableInterface",
      `${node} has no interface that can announce the address.`,
      `Check that its network interface is up, and that the speakers don't exclude it.${ipv6}`,
    );
  }
  const names = listOf(limited.flatMap(({ interfaces }) => interfaces));
  return unreachable(
    "NoUsableInterface",
    `${node} should announce the address, but it has none of the interfaces in the ` +
      `L2Advertisement: ${names}.`,
    `Correct the interfaces, or remove the field to use all of them.${ipv6}`,
    `kubectl edit l2advertisement ${first.name} --namespace ${namespace}`,
  );
}
