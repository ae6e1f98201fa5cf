/** The addresses that nodes and other machines use, which Services get only as a last resort. */

import type { Allocator } from "../allocator/allocator.ts";
import type { CustomResource, Node } from "../kube/objects.ts";
import { type IpAddress, tryParseIpAddress } from "../net/ip-address.ts";
import { speakerStatusOf } from "../status/speaker-status.ts";

/** The addresses of a node: those in its Node, and those that its SpeakerStatus adds. */
export function addressesOfNode(
  node: Pick<Node, "status"> | undefined,
  report: CustomResource | undefined,
): IpAddress[] {
  const listed = (node?.status?.addresses ?? []).map(({ address }) => address);
  const others = (report && speakerStatusOf(report).otherNodeAddresses) ?? [];
  // Skip the entries of `status.addresses` that are host names.
  return [...listed, ...others].flatMap((text) => tryParseIpAddress(text) ?? []);
}

/**
 * Tells the allocator of each address that a SpeakerStatus reports as in use by another machine.
 * Returns those that are news to it.
 */
export function avoidConflicts(allocator: Allocator, report: CustomResource): IpAddress[] {
  const news: IpAddress[] = [];
  for (const conflict of speakerStatusOf(report).addressConflicts ?? []) {
    const address = tryParseIpAddress(conflict.address);
    if (address === undefined) continue;
    if (allocator.avoid(address, conflict.mac, conflict.isUnconfirmed)) news.push(address);
  }
  return news;
}
