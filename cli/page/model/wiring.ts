/** The lines of the map: from routers and the local network to nodes, and from nodes to pods. */
import type { MapNode, PageReport } from "./page-report.ts";
import type { Router } from "./routers.ts";
import type { ServiceDetails } from "./service-details.ts";

/** A line between two parts of the map. `from` and `to` are names from `anchorOf`. */
export interface Wire {
  readonly from: string;
  readonly to: string;
  readonly kind: "layer2" | "bgp" | "pod";
  readonly isUp: boolean;
  /** Whether the wire carries the traffic of the selected Service. */
  readonly isOnPath: boolean;
}

/** The anchor of the box that stands for the local layer 2 network. */
export const NETWORK_ANCHOR = "network";
/** The anchor of the frame around all nodes. */
export const ALL_NODES_ANCHOR = "nodes";

/**
 * Returns the anchor of a router, a node, or a node's pods. An anchor is the name by which a wire
 * refers to an element of the map, which has it in its attribute `data-anchor`.
 */
export function anchorOf(kind: "router" | "node" | "pods", name: string): string {
  return `${kind} ${name}`;
}

/** Whether an L2Advertisement includes any pool, so that the map shows the local network. */
export function usesLayer2({ pools, services }: PageReport): boolean {
  // The speakers can announce by the last valid version of an L2Advertisement.
  const hasLeader = services.some(({ leader }) => leader !== undefined);
  return hasLeader || pools.some(({ l2Advertisements }) => l2Advertisements.length > 0);
}

/**
 * Returns the wires that lead to the nodes: one for each BGP session, and one from the local
 * network to each node. `path` has the details of the selected Service, whose wires are
 * highlighted.
 */
export function uplinksOf(report: PageReport, path?: ServiceDetails): Wire[] {
  const shown = new Set(report.nodes.map(({ name }) => anchorOf("node", name)));
  const wires = [
    ...(usesLayer2(report) ? report.nodes.map((node) => layer2Wire(node, path)) : []),
    ...report.routers.flatMap((router) => bgpWires(router, path)),
  ];
  return wires.filter(({ to }) => shown.has(to));
}

/**
 * Returns the wires that lead to the nodes, with the established sessions of one router
 * highlighted.
 */
export function uplinksThrough(report: PageReport, router: string): Wire[] {
  const from = anchorOf("router", router);
  return uplinksOf(report).map((wire) => ({ ...wire, isOnPath: wire.isUp && wire.from === from }));
}

function layer2Wire({ name, isDown }: MapNode, path?: ServiceDetails): Wire {
  return {
    from: NETWORK_ANCHOR,
    to: anchorOf("node", name),
    kind: "layer2",
    isUp: !isDown,
    isOnPath: !isDown && path?.layer2?.node === name,
  };
}

function bgpWires(router: Router, path?: ServiceDetails): Wire[] {
  const routes = path?.bgp.filter(({ peers }) => peers.some((peer) => router.peers.includes(peer)));
  const announcing = new Set(routes?.map(({ node }) => node));
  return router.sessions.map(({ node, state }) => ({
    from: anchorOf("router", router.name),
    to: anchorOf("node", node),
    kind: "bgp",
    isUp: state === "Established",
    isOnPath: state === "Established" && announcing.has(node),
  }));
}

/**
 * The wires from each node that receives a Service's traffic (`entries`) to the pods that
 * kube-proxy can pick there. The pods of a node share one wire.
 */
export function podWiresOf({ pods, isLocal }: ServiceDetails, entries: readonly string[]): Wire[] {
  const hosts = [
    ...new Set(pods.filter(({ isReady }) => isReady).flatMap(({ node }) => node ?? [])),
  ];
  return entries.flatMap((entry) =>
    hosts
      .filter((host) => !isLocal || host === entry)
      .map((host) => ({
        from: anchorOf("node", entry),
        to: anchorOf("pods", host),
        kind: "pod",
        isUp: true,
        isOnPath: true,
      })),
  );
}

/**
 * Merges the uplinks into one wire from each router or network to the frame around all nodes. The
 * map uses that when the nodes fill several rows.
 */
export function bundleUplinks(uplinks: readonly Wire[]): Wire[] {
  return [...Map.groupBy(uplinks, ({ from }) => from)].map(([from, wires]) => ({
    from,
    to: ALL_NODES_ANCHOR,
    kind: from === NETWORK_ANCHOR ? "layer2" : "bgp",
    isUp: wires.some(({ isUp }) => isUp),
    isOnPath: wires.some(({ isOnPath }) => isOnPath),
  }));
}
