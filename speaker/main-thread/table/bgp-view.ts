/** What the table's reconciler offers to BGP. */

import type { BgpContext, ServiceWithEndpoints } from "../../../lib/placement/bgp-routes.ts";

/** What the speaker knows of the cluster. */
export interface BgpView extends Omit<BgpContext, "bgp"> {
  /**
   * The load balancer Services. The cost grows with their number, so BGP calls this only if the
   * node has a peer.
   */
  services(): readonly ServiceWithEndpoints[];
}
