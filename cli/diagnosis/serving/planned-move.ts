/**
 * Plans `kubectl herald move`: whether a VIP can move to a node that the user chooses, and which
 * Services move with it. The plan uses the same address table as the speakers.
 */

import { reachabilityOf } from "../../../lib/diagnosis/reachability/reachability.ts";
import { listOf } from "../../../lib/wording.ts";
import type { ClusterView, ServiceEntry } from "../view/cluster-view.ts";
import { explainUnmanagedService } from "../view/unmanaged-service.ts";
import { describeObstacle, obstaclesFor } from "./obstacles.ts";
import { pinnedTo, whyNodeAddressStays } from "./pins.ts";

/**
 * The result of planning a move to a node.
 *
 * - `done`: the node already leads the address.
 * - `refused`: the node can't get the address, and `message` says why.
 * - `possible`: the node gets `addresses` when each of `services` names it as its preferred node.
 */
export type MovePlan =
  | { readonly kind: "done" | "refused"; readonly message: string }
  | {
      readonly kind: "possible";
      readonly from: string;
      readonly services: readonly string[];
      readonly addresses: readonly string[];
    };

/**
 * Decides whether the VIPs of a Service can move to the node `to`, and would stay there.
 *
 * @param key "namespace/name" of a Service that Herald handles
 * @param pins whether the move also makes `to` the Service's preferred node
 */
export function planMove(view: ClusterView, key: string, to: string, pins = false): MovePlan {
  const { services, table, cluster } = view;
  const node = cluster.parts.nodes.find(({ name }) => name === to);
  const entry = services.get(key);
  if (entry === undefined) return refused(explainUnmanagedService(key, view));
  if (node === undefined) {
    return refused(`There is no node ${to}. To list nodes, run 'kubectl get nodes'.`);
  }
  const group = table.groupOf(key);
  if (entry.leader === undefined || group === undefined) {
    return refused(whyNothingMoves(entry, view));
  }
  const from = entry.leader.node;
  if (from === to && !pins) {
    return {
      kind: "done",
      message: `${to} already announces ${listOf(table.addressesOf(key))}.`,
    };
  }

  const { addresses } = group;
  const owned = from === to ? undefined : whyNodeAddressStays(from, addresses, view);
  if (owned !== undefined) return refused(owned);
  const obstacle = obstaclesFor(pins ? pinnedTo(to, group) : group, view)(to);
  if (obstacle !== undefined) return refused(describeObstacle(obstacle, to, group, view));
  return { kind: "possible", from, services: group.services, addresses };
}

/** Says why a Service has no layer 2 leader that could hand its address over. */
function whyNothingMoves(entry: ServiceEntry, { cluster }: ClusterView): string {
  const unled = entry.leader === undefined ? entry : { ...entry, leader: undefined, routes: [] };
  const state = reachabilityOf(unled, cluster);
  if (state === undefined) return `${entry.info.key} has no address yet.`;
  if (state.kind !== "unreachable") {
    return `${state.message} It has no layer 2 leader, so there is nothing to move.`;
  }
  const where = state.command === undefined ? "" : " 'kubectl herald explain' shows the command.";
  return `${state.message} ${state.nextStep}${where}`;
}

function refused(message: string): MovePlan {
  return { kind: "refused", message };
}
