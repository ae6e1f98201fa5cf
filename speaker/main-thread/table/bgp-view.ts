/** The data that BGP gets from the reconciler of the address table, which already caches it. */

import type { BgpContext, ServiceWithEndpoints } from "../../../lib/placement/bgp-routes.ts";

/** The inputs for this node's BGP routes: the pools, the Node, and the Services. */
export interface BgpView extends Omit<BgpContext, "bgp"> {
  /** The keys of all load balancers, or none while the Node is deleted. */
  serviceKeys(): readonly string[];
  /** The Service with this key, if it's a load balancer. Undefined while the Node is deleted. */
  service(key: string): ServiceWithEndpoints | undefined;
}
