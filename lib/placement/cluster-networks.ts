/**
 * The networks that Kubernetes uses inside of the cluster. Traffic for a Service with such an
 * address never arrives there.
 */
import { FieldErrors } from "../config/field-errors.ts";
import { readIpAddressPool } from "../config/ip-address-pool.ts";
import type { CustomResource, Node } from "../kube/objects.ts";
import { AddressError, parseCidr, rangesOverlap } from "../net/ip-address.ts";

export interface ClusterNetworks {
  readonly nodes: readonly Node[];
  /** ServiceCIDRs, which Kubernetes has since 1.33. */
  readonly serviceCidrs: readonly CustomResource[];
}

/**
 * Which of these networks the pool overlaps, and what to do, in two sentences. Undefined if there
 * is none.
 */
export function clusterNetworkOf(
  { metadata: { name }, spec }: CustomResource,
  { nodes, serviceCidrs }: ClusterNetworks,
): string | undefined {
  const { ranges } = readIpAddressPool(
    { name, spec },
    new FieldErrors({ kind: "IPAddressPool", name }),
  );
  const isInside = (cidr: string): boolean => {
    try {
      const network = parseCidr(cidr);
      return ranges.some((range) => rangesOverlap(range, network));
    } catch (error) {
      if (!(error instanceof AddressError)) throw error;
      return false;
    }
  };
  const ofPods = nodes.flatMap((node) => node.spec?.podCIDRs ?? []).find(isInside);
  const ofServices = serviceCidrs
    .flatMap((object) => (object.spec as { readonly cidrs?: readonly string[] }).cidrs ?? [])
    .find(isInside);
  const network = ofServices ?? ofPods;
  return network === undefined
    ? undefined
    : `The pool contains addresses of ${network}, which the cluster uses for ${network === ofServices ? "cluster IPs" : "pods"}. Use free addresses from the network of your nodes.`;
}
