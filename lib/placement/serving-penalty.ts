/**
 * Orders the nodes for an IP that Services share. With `externalTrafficPolicy: Local`, only a node
 * with one of its pods serves a Service, so the Services on one IP can need different nodes.
 */

import { compareText } from "../compare-text.ts";

/** One of the Services on an IP. */
export interface ServiceOnSharedIp {
  /** A text that sorts Services by when they last got an address, and then by age. */
  readonly seniorityKey?: string | undefined;
  /** The nodes that serve the Service. */
  readonly nodes: { has(node: string): boolean };
  /** A number above 0 for each of these nodes that serves fewer of its ports than others do. */
  readonly penalties?: ReadonlyMap<string, number | undefined>;
}

/**
 * The penalty of each node for a shared IP: 0 for the best nodes, 1 for the next best, and so on.
 * The nodes that serve the most senior Service best come first. Among them, those that serve the
 * next one do, and so on. For example, if the senior Service has pods on a and b, and the other one
 * on b and c, then b gets 0, a gets 1, and c gets 2.
 *
 * So a node that serves all Services wins, whatever their order. Without such a node, a Service
 * that joins can't draw the IP away from the Services that were there before.
 */
export function servingPenaltiesOf(
  nodes: Iterable<string>,
  sharers: readonly ServiceOnSharedIp[],
): Map<string, number> {
  let groups = [[...new Set(nodes)]];
  for (const { nodes: serving, penalties } of seniorFirst(sharers)) {
    const lossOf = (node: string): number =>
      serving.has(node) ? (penalties?.get(node) ?? 0) : Infinity;
    groups = groups.flatMap((group) =>
      [...Map.groupBy(group, lossOf)].sort(([a], [b]) => a - b).map(([, equal]) => equal),
    );
  }
  return new Map(groups.flatMap((group, index) => group.map((node) => [node, index] as const)));
}

/** A copy of the list, sorted so that the most senior Service comes first. */
export function seniorFirst<T extends Pick<ServiceOnSharedIp, "seniorityKey">>(
  sharers: readonly T[],
): T[] {
  // A Service without a key has stopped sharing, and is about to lose the IP.
  // So it comes last: "~" follows all digits.
  return sharers.toSorted((a, b) => compareText(a.seniorityKey ?? "~", b.seniorityKey ?? "~"));
}
