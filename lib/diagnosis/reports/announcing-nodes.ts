/**
 * The nodes that announce a Service: the leader on the local network, and those that announce it
 * over BGP.
 */
import type { ServiceReport } from "./service-report.ts";

export function announcingNodes({
  layer2,
  bgp,
}: Pick<ServiceReport, "layer2" | "bgp">): readonly string[] {
  return [
    ...new Set([...(layer2 === undefined ? [] : [layer2.node]), ...bgp.map(({ node }) => node)]),
  ];
}
