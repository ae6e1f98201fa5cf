/** Services that the annotation metallb.io/preferred-node pins to a node. */
import { PREFERRED_NODE } from "../../config/annotations.ts";
import { splitKey } from "../../kube/objects.ts";
import { shell, type ShellCommand } from "../../shell-command.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** A Service, and the node that its annotation metallb.io/preferred-node names. */
export interface Pin {
  /** "namespace/name". */
  readonly service: string;
  readonly node: string;
}

/**
 * Returns the pins that apply to a Service ("namespace/name") in layer 2 mode: its own, and those
 * of the Services that share an address with it, and so move with it. A tenant can write any text
 * into the annotation, so it counts only if it names an existing node.
 */
export function pinsOf(key: string, { table, services, cluster }: ClusterView): Pin[] {
  const group = table.firstRowOf(key)?.group;
  const rows = table.rows().filter((row) => row.group === group);
  const together = new Set(rows.flatMap(({ address }) => table.servicesOf(address)));
  return [...together].sort().flatMap((service) => {
    const wanted = services.get(service)?.info.preferredNode;
    const node = cluster.parts.nodes.find(({ name }) => name === wanted);
    return node === undefined ? [] : [{ service, node: node.name }];
  });
}

/** Returns the command that removes the preferred node of a Service ("namespace/name"). */
export function unpinCommand(key: string): ShellCommand {
  const { namespace, name } = splitKey(key);
  return shell`kubectl annotate service ${name} --namespace ${namespace} ${PREFERRED_NODE}-`;
}

/**
 * If one of these VIPs is also an IP address of the leader's node itself, returns a sentence which
 * says that it can't move. Otherwise, returns undefined.
 */
export function whyNodeAddressStays(
  leader: string,
  addresses: readonly string[],
  { cluster }: ClusterView,
): string | undefined {
  const own = cluster.reports.poolWarnings.find(
    ({ reason, node, address }) =>
      reason === "NodeAddressInPool" && node === leader && addresses.includes(address),
  );
  return own && `${own.address} is an address of ${leader} itself, so it stays on that node.`;
}
