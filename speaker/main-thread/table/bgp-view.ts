/** The data that BGP gets from the reconciler of the address table, which already caches it. */

import type { BgpContext, ServiceWithEndpoints } from "../../../lib/placement/bgp-routes.ts";

/** The inputs for this node's BGP routes: the pools, the Node, and the Services. */
export interface BgpView extends Omit<BgpContext, "bgp"> {
  /**
   * The load balancer Services, or none while the Node is deleted. The cost grows with their
   * number, so BGP calls this only if the node has a peer.
   */
  services(): readonly ServiceWithEndpoints[];
}
