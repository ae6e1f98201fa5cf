/**
 * Next hops: addresses on the nodes' network that a router sends the traffic of a pool to. Each has
 * one leader, as the address of a Service has, so everything that holds for Services holds for
 * them. They have names of Services that can't exist.
 */
import type { Config } from "../config/config.ts";
import { type IpAddress, parseIpAddress } from "../net/ip-address.ts";
import type { TableChange } from "./address-table.ts";
import { type Candidate, type Coverage, prefer } from "./eligibility.ts";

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
  return new Map(
    l2Advertisements.toReversed().flatMap((advertisement) => {
      const able = coverage.candidates([advertisement]);
      const interfaces = coverage.interfaces([advertisement]);
      const [moved, to] = advertisement.movedNextHop?.split("=") ?? [];
      const hops = able.length === 0 ? [] : (advertisement.nextHops ?? []);
      return hops.map((address, index) => {
        const candidates = address === moved ? prefer(able, to) : able;
        return [
          nextHopKey(address),
          {
            kind: "announce",
            addresses: [address],
            candidates,
            interfaces,
            order: inTurn(candidates, index),
          },
        ];
      });
    }),
  );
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
  return (
    range && {
      family,
      value: range.first + BigInt(Math.floor(draw * Number(range.last - range.first + 1n))),
    }
  );
}

/**
 * The order of nodes for the next hop with this index. Each node is the first for as many as the
 * others, and those of a node that dies go to all the others.
 */
function inTurn(candidates: readonly Candidate[], index: number): string[] {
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
