/**
 * Orders the nodes for an IP that Services share. With `externalTrafficPolicy: Local`, only a node
 * with one of its pods serves a Service, so the Services on one IP can need different nodes.
 */

import { compareText } from "../compare-text.ts";

/** One of the Services on an IP. */
export interface ServiceOnSharedIp {
  /** The Service's creation time and key, as a text that sorts older Services first. */
  readonly seniorityKey?: string | undefined;
  /** The nodes that serve the Service. */
  readonly nodes: { has(node: string): boolean };
}

/**
 * The penalty of each node for a shared IP: 0 for the best nodes, 1 for the next best, and so on.
 * Nodes that serve the oldest Service come first. Among them, those that serve the next oldest do,
 * and so on. For example, if the older Service has pods on a and b, and the newer one on b and c,
 * then b gets 0, a gets 1, and c gets 2.
 *
 * So a node that serves all Services wins, whatever their age. Without such a node, a new Service
 * can't draw the IP away from the Services that were there before.
 */
export function servingPenaltiesOf(
  nodes: Iterable<string>,
  sharers: readonly ServiceOnSharedIp[],
): Map<string, number> {
  let groups = [[...new Set(nodes)]];
  for (const { nodes: serving } of oldestFirst(sharers)) {
    groups = groups
      .flatMap((group) => [
        group.filter((node) => serving.has(node)),
        group.filter((node) => !serving.has(node)),
      ])
      .filter((group) => group.length > 0);
  }
  return new Map(groups.flatMap((group, index) => group.map((node) => [node, index] as const)));
}

/** A copy of the list, sorted so that the oldest Service comes first. */
export function oldestFirst(sharers: readonly ServiceOnSharedIp[]): ServiceOnSharedIp[] {
  return sharers.toSorted((a, b) => compareText(a.seniorityKey ?? "", b.seniorityKey ?? ""));
}
