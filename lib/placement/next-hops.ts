/**
 * Next hops: VIPs on the nodes' network, over which a router spreads the traffic of a pool (ECMP).
 * They take part in the leader election like the VIP of a Service, under keys that no Service can
 * have.
 */
import type { Config } from "../config/config.ts";
import { type IpAddress, parseIpAddress } from "../net/ip-address.ts";
import type { TableChange } from "./address-table.ts";
import { type Announcement, type Candidate, type Coverage, prefer } from "./eligibility.ts";

/** No namespace has an upper-case letter. */
const NAMESPACE = "NextHop";

/**
 * The key of a next hop in the table, and in the labels of its ServiceL2Status. A label has no
 * colons, and doesn't end with a dash.
 */
export function nextHopKey(address: string): string {
  return `${NAMESPACE}/${address.replace(/:$/, ":0").replaceAll(":", "-")}`;
}

export function isNextHop(key: string): boolean {
  return key.startsWith(`${NAMESPACE}/`);
}

/**
 * The next hops of all advertisements, as entries for the table. If several have the same next hop,
 * the first one with a node counts.
 */
export function nextHopsOf(
  { l2Advertisements }: Config,
  coverage: Coverage,
): Map<string, TableChange[1]> {
  const entries = new Map<string, Announcement>();
  for (const advertisement of l2Advertisements.toReversed()) {
    // Connection draining doesn't cover next hops, so a cordon must not move them.
    const eligible = coverage
      .candidates([advertisement])
      .map((candidate) => ({ ...candidate, isCordoned: false }));
    if (eligible.length === 0) continue;
    const [movedAddress, movedTo] = advertisement.movedNextHop?.split("=") ?? [];
    for (const [index, address] of (advertisement.nextHops ?? []).entries()) {
      const candidates = address === movedAddress ? prefer(eligible, movedTo) : eligible;
      entries.set(nextHopKey(address), {
        kind: "announce",
        addresses: [address],
        candidates,
        order: roundRobinOrder(candidates, index),
      });
    }
  }
  return entries;
}

/**
 * An address that routers send to this next hop. Undefined for all but the first next hop of a
 * family, because a test of one is enough.
 *
 * @param draw from 0 to 1, for a random address, which probably has no Service
 */
export function routedTo(
  hop: string,
  { l2Advertisements, pools }: Config,
  draw: number,
): IpAddress | undefined {
  const { family } = parseIpAddress(hop);
  const advertisement = l2Advertisements.find(
    ({ nextHops = [] }) =>
      nextHops.find((address) => parseIpAddress(address).family === family) === hop,
  );
  const range = advertisement?.pools
    .flatMap((name) => pools.get(name)?.ranges ?? [])
    .find((each) => each.family === family);
  if (range === undefined) return undefined;
  const size = Number(range.last - range.first + 1n);
  return { family, value: range.first + BigInt(Math.floor(draw * size)) };
}

/**
 * The order of nodes for the next hop with this index. Every node ranks first equally often, and
 * the next hops of a failed node spread over all the others.
 */
function roundRobinOrder(candidates: readonly Candidate[], index: number): string[] {
  const first = index % candidates.length;
  const others = candidates.toSpliced(first, 1);
  const second = Math.floor(index / candidates.length) % Math.max(1, others.length);
  return [
    ...candidates.slice(first, first + 1),
    ...others.slice(second),
    ...others.slice(0, second),
  ]
    .sort((a, b) => b.score - a.score)
    .map(({ node }) => node);
}
