/** Services that the annotation metallb.io/preferred-node pins to a node. */
import { PREFERRED_NODE } from "../../../lib/config/annotations.ts";
import { splitKey } from "../../../lib/kube/objects.ts";
import type { AddressGroup } from "../../../lib/placement/address-table.ts";
import { withoutPreferredNode, withPreferredNode } from "../../../lib/placement/eligibility.ts";
import { shell, type ShellCommand } from "../../../lib/shell-command.ts";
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
export function pinsOf(key: string, view: ClusterView): Pin[] {
  const group = view.table.groupOf(key);
  return group === undefined ? [] : pinsOfGroup(group, view);
}

/** Like `pinsOf`, for a group of addresses. */
export function pinsOfGroup(group: AddressGroup, { services, cluster }: ClusterView): Pin[] {
  return group.services.flatMap((service) => {
    const wanted = services.get(service)?.info.preferredNode;
    const node = cluster.parts.nodes.find(({ name }) => name === wanted);
    return node === undefined ? [] : [{ service, node: node.name }];
  });
}

/** The group as it would be if its Services were pinned to this node, or to none. */
export function pinnedTo(node: string | undefined, group: AddressGroup): AddressGroup {
  return { ...group, candidates: withPreferredNode(withoutPreferredNode(group.candidates), node) };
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
