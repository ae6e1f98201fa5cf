/** The BGP routes of one node. The speakers send them, and the plugin predicts them. */
import { type OtherNodes, withoutNeedlessHostRoutes } from "./aggregates.ts";
import { withBackupRoutes } from "./backup-routes.ts";
import {
  announcementsOf,
  type BgpAnnouncement,
  type BgpContext,
  type ServiceWithEndpoints,
} from "./bgp-routes.ts";

/** The part of a node's routes that it may send by now. */
export interface DueRoutes {
  readonly due: readonly BgpAnnouncement[];
  /** The Services that have been served elsewhere, and that this node doesn't forward yet. */
  readonly late: ReadonlySet<string>;
}

/**
 * What the node announces for these Services.
 *
 * @param services must include all Services that share an IP or an aggregate with one of them
 * @param otherNodes is called at most once, and only if the result depends on it
 * @param selectDue holds back the routes that must wait. By default, none does
 */
export function routesOfNode(
  services: readonly ServiceWithEndpoints[],
  context: BgpContext,
  otherNodes: () => OtherNodes,
  selectDue = (due: readonly BgpAnnouncement[]): DueRoutes => ({ due, late: new Set() }),
): BgpAnnouncement[] {
  const possible = services.flatMap(({ info, serving }) => announcementsOf(info, serving, context));
  const { due, late } = selectDue(
    withoutNeedlessHostRoutes(possible, services, context, otherNodes),
  );
  return withBackupRoutes(due, services, context, late);
}
