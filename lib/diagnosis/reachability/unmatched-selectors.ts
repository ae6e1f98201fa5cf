/**
 * Finds the selectors that match nothing. They can be meant for objects that don't exist yet, so
 * they only explain why a Service fails.
 */
import type { LabelSelector } from "../../config/config.ts";
import { matchesAny } from "../../config/label-selector.ts";
import { shell, type ShellCommand } from "../../shell-command.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";

/** An advertisement or a BGPPeer. */
export interface SelectingResource {
  readonly kind: "L2Advertisement" | "BGPAdvertisement" | "BGPPeer";
  readonly name: string;
}

/** A selector that matches nothing, with its repair. */
export interface UnmatchedSelector {
  readonly resource: SelectingResource;
  /** The end of a sentence, such as `the nodeSelectors of BGPPeer "a" match no node`. */
  readonly clause: string;
  readonly nextStep: string;
  readonly command: ShellCommand;
}

/** These resources with their kind. */
export function withKind<T>(
  kind: SelectingResource["kind"],
  resources: readonly T[],
): (T & Pick<SelectingResource, "kind">)[] {
  return resources.map((resource) => ({ ...resource, kind }));
}

/** The first of these resources whose `nodeSelectors` match no node. */
export function selectingNoNode(
  resources: readonly (SelectingResource & { readonly nodeSelectors: readonly LabelSelector[] })[],
  { parts: { nodes } }: ClusterInfo,
): UnmatchedSelector | undefined {
  const found = resources.find(
    ({ nodeSelectors }) =>
      nodeSelectors.length > 0 && !nodes.some(({ labels }) => matchesAny(nodeSelectors, labels)),
  );
  return (
    found && {
      resource: { kind: found.kind, name: found.name },
      clause: `the nodeSelectors of ${found.kind} "${found.name}" match no node`,
      nextStep: "Correct the nodeSelectors, or label a node.",
      command: shell`kubectl get nodes --show-labels`,
    }
  );
}

/** The first advertisement whose `ipAddressPoolSelectors` match no pool. */
export function selectingNoPool({
  parts: { config, bgp, namespace },
}: ClusterInfo): UnmatchedSelector | undefined {
  const found = [
    ...withKind("L2Advertisement", config.l2Advertisements),
    ...withKind("BGPAdvertisement", bgp.advertisements),
  ].find(({ selectsNoPool }) => selectsNoPool);
  return (
    found && {
      resource: { kind: found.kind, name: found.name },
      clause: `the ipAddressPoolSelectors of ${found.kind} "${found.name}" match no pool`,
      nextStep: "Correct those selectors, or label the pool.",
      command: shell`kubectl get ipaddresspools.metallb.io --namespace ${namespace} --show-labels`,
    }
  );
}
