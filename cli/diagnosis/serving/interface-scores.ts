/** How well each node reaches a VIP's network, from the interfaces that its speaker reports. */

import type { ClusterInfo } from "../../../lib/diagnosis/cluster/cluster-info.ts";
import { type IpAddress, rangeContains } from "../../../lib/net/ip-address.ts";
import type { Candidate } from "../../../lib/placement/eligibility.ts";
import { INTERFACE_SCORES, matchInterfaces } from "../../../lib/placement/interface-match.ts";
import { subnetsOf } from "../../../lib/status/reported-subnets.ts";

/** A VIP as canonical text, and parsed. */
export interface ParsedVip {
  readonly text: string;
  readonly ip: IpAddress;
}

/**
 * The candidate's `interfaceScore` for VIPs that move together. Undefined if its speaker doesn't
 * report its interfaces.
 */
export function interfaceScoreOf(
  { node, interfaces: named }: Candidate,
  vips: readonly ParsedVip[],
  { reports }: ClusterInfo,
): number | undefined {
  const all = reports.byNode.get(node)?.interfaces;
  if (all === undefined) return undefined;
  return vips.reduce((sum, { text, ip }) => {
    const { match } = matchInterfaces(all, text, named ?? "all", (each) =>
      subnetsOf(each).some((subnet) => rangeContains(subnet, ip)),
    );
    const prefix = `${text}/`;
    const isOwn = all.some(({ addresses }) => addresses?.some((each) => each.startsWith(prefix)));
    return sum + INTERFACE_SCORES[isOwn && match !== "none" ? "own" : match];
  }, 0);
}
