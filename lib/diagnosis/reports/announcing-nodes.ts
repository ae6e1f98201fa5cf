/** The nodes that announce a Service: its layer 2 leader, and those that announce it over BGP. */
import type { ServiceReport } from "./service-report.ts";

export function announcingNodes({
  layer2,
  bgp,
}: Pick<ServiceReport, "layer2" | "bgp">): readonly string[] {
  const nodes = new Set(layer2 === undefined ? [] : [layer2.node]);
  for (const { node } of bgp) nodes.add(node);
  return [...nodes];
}
