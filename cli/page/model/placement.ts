/** Decides which VIP the map draws in which node. */
import type { MapService } from "./page-report.ts";

/** How a node announces a VIP. */
export type Protocol = "layer2" | "bgp";

/** The name that the page shows for each protocol. */
export const PROTOCOL_NAMES = { layer2: "Layer 2", bgp: "BGP" } as const;

/** One address of a Service, as one node announces it. */
export interface Vip {
  readonly address: string;
  readonly service: MapService;
  readonly protocol: Protocol;
}

/** The VIPs of each node, by its name, with layer 2 first. A node has each VIP only once. */
export function vipsByNode(services: readonly MapService[]): ReadonlyMap<string, readonly Vip[]> {
  const byNode = new Map<string, Vip[]>();
  const add = (node: string, service: MapService, protocol: Protocol): void => {
    const vips = byNode.get(node) ?? [];
    vips.push(...service.addresses.map((address) => ({ address, service, protocol })));
    byNode.set(node, vips);
  };
  for (const service of services) {
    if (service.leader !== undefined) add(service.leader, service, "layer2");
  }
  for (const service of services) {
    for (const node of nodesOf(service).filter((each) => each !== service.leader)) {
      add(node, service, "bgp");
    }
  }
  return byNode;
}

/** The nodes that announce the Service, with the layer 2 leader first. */
export function nodesOf({ leader, bgpNodes }: MapService): string[] {
  return [...new Set([leader ?? [], bgpNodes].flat())];
}
