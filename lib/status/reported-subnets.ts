/** The subnets of the interfaces that speakers report. */
import { AddressError, type IpRange, parseCidr } from "../net/ip-address.ts";
import type { ReportedInterface } from "./speaker-status.ts";

const subnets = new WeakMap<ReportedInterface, readonly IpRange[]>();

/** The subnets of an interface, other than link-local ones. Invalid texts are left out. */
export function subnetsOf(reported: ReportedInterface): readonly IpRange[] {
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
