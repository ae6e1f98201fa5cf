/** Decides which VIP the map draws in which node, and which nodes and Services match a search. */
import type { MapService, PageReport } from "./page-report.ts";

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

/**
 * Filters the report by the text in the search field. Keeps the Services that match every word, and
 * the nodes that announce them. A word that matches no Service's name, address, pool, or state
 * selects nodes by their name instead.
 */
export function search(report: PageReport, query: string): PageReport {
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  if (words.length === 0) return report;
  const isAboutServices = (word: string): boolean =>
    report.services.some((service) => matches(service, word));
  const serviceWords = words.filter(isAboutServices);
  const nodeWords = words.filter((word) => !serviceWords.includes(word));
  const isWantedNode = (name: string): boolean => nodeWords.every((word) => name.includes(word));

  const services = report.services
    .filter((service) => serviceWords.every((word) => matches(service, word)))
    .filter((service) => nodeWords.length === 0 || nodesOf(service).some(isWantedNode));
  const announcing = new Set(services.flatMap(nodesOf));
  const nodes = report.nodes.filter(({ name }) =>
    nodeWords.length === 0 ? announcing.has(name) : isWantedNode(name),
  );
  return { ...report, services, nodes };
}

function matches({ name, addresses, pool = "", state }: MapService, word: string): boolean {
  return [name, ...addresses, pool, state].some((text) => text.includes(word));
}
