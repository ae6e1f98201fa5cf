/**
 * Ranks the nodes for an IP that Services share. With `externalTrafficPolicy: Local`, only a node
 * with one of its pods serves a Service, so the Services on one IP can need different nodes.
 */

import { compareText } from "../compare-text.ts";

/** One of the Services on an IP. */
export interface ServiceOnSharedIp {
  /** Sorts older Services first. See `ServiceInfo`. */
  readonly creationOrderKey?: string | undefined;
  /** The nodes that serve the Service. */
  readonly nodes: { has(node: string): boolean };
}

/**
 * The tier of each node: 0 for the best nodes, 1 for the next best, and so on. Nodes that serve the
 * oldest Service come first. Among them, those that serve the next oldest do, and so on.
 *
 * So a node that serves all Services wins, whatever their age. Without such a node, a newcomer
 * can't draw the IP away from the Services that were there before.
 */
export function sharedIpPenaltiesOf(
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

/** The oldest Service first. */
export function oldestFirst(sharers: readonly ServiceOnSharedIp[]): ServiceOnSharedIp[] {
  return sharers.toSorted((a, b) =>
    compareText(a.creationOrderKey ?? "", b.creationOrderKey ?? ""),
  );
}
