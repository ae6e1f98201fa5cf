/** How well each node reaches a VIP's network, from the interfaces that its speaker reports. */
import {
  AddressError,
  type IpAddress,
  type IpRange,
  parseCidr,
  rangeContains,
} from "../../net/ip-address.ts";
import type { Candidate } from "../../placement/eligibility.ts";
import { INTERFACE_SCORES, matchInterfaces } from "../../placement/interface-match.ts";
import type { ReportedInterface } from "../../status/speaker-status.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";

/** A VIP as canonical text, and parsed. */
export interface ParsedVip {
  readonly text: string;
  readonly ip: IpAddress;
}

const subnets = new WeakMap<ReportedInterface, readonly IpRange[]>();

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

function subnetsOf(reported: ReportedInterface): readonly IpRange[] {
  const ranges = subnets.get(reported) ?? (reported.addresses ?? []).flatMap(readSubnet);
  subnets.set(reported, ranges);
  return ranges;
}

function readSubnet(text: string): IpRange[] {
  try {
    return [parseCidr(text)];
  } catch (error) {
    if (error instanceof AddressError) return [];
    throw error;
  }
}
