/** Which VIP is drawn in which node, and what a search leaves of the map. */
import type { MapService, PageReport } from "./page-report.ts";

export type Protocol = "layer2" | "bgp";

/** One address of a Service, as one node announces it. */
export interface Vip {
  readonly address: string;
  readonly service: MapService;
  readonly protocol: Protocol;
}

/** By the name of the node, layer 2 first. A leader that also uses BGP has the VIP only once. */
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
    for (const node of service.bgpNodes) if (node !== service.leader) add(node, service, "bgp");
  }
  return byNode;
}

/** The leader first. */
export function nodesOf({ leader, bgpNodes }: MapService): string[] {
  return [...new Set(leader === undefined ? bgpNodes : [leader, ...bgpNodes])];
}

/**
 * Keeps the Services that match every word, and the nodes that announce them. A word matches a
 * name, an address, a pool, a state, or a node. A word that names nodes hides the other nodes.
 */
export function search(report: PageReport, query: string): PageReport {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  if (words.length === 0) return report;
  const services = report.services.filter((service) => {
    const { name, addresses, pool, state } = service;
    const text = [name, ...addresses, pool, state, ...nodesOf(service)].join(" ").toLowerCase();
    return words.every((word) => text.includes(word));
  });
  const named = report.nodes.filter(({ name }) => words.some((word) => name.includes(word)));
  const announcing = new Set(services.flatMap(nodesOf));
  const nodes = named.length > 0 ? named : report.nodes.filter(({ name }) => announcing.has(name));
  return { ...report, services, nodes };
}
