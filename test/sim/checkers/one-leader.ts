/**
 * If all links work and all nodes have the same data, every client gets the same node for an
 * address. This node forwards traffic and is a candidate, and all addresses of a group are on one
 * node. This must be true some time after the last failure, and stay true.
 */

import type { AddressRow } from "../../../lib/placement/address-table.ts";
import { type NodeId, nodeIdOf, nodeName, type SimEvent } from "../events.ts";
import type { Checker, World } from "../world.ts";
import { SERVED_WITHIN_MS } from "./served.ts";

/** Time after the last failure, the last start of a process, and the last change of a row. */
export const SETTLE_MS = 3000;
/** In a handover, both nodes answer until the successor's claim arrives. */
const CLAIM_MS = 50;

export class OneLeader implements Checker {
  readonly rule = "one leader";
  /** Number of checked groups. */
  applied = 0;
  #unsettledAt = 0;
  readonly #handedOverAt = new Map<string, number>();

  event(event: SimEvent): void {
    if (event.kind !== "leads" || event.reason !== "HandedOver" || !event.taken) return;
    this.#handedOverAt.set(event.address, event.at);
  }

  tick(world: World): void {
    const quietSince = world.quietSince(["order"]);
    if (
      quietSince === undefined ||
      !world.nodes.every((node) => !node.hasProcess || world.hasCurrentView(node.id))
    ) {
      this.#unsettledAt = world.now;
      return;
    }
    // The last node may receive nothing, and then waits for the hold time.
    const isLastNode = world.nodes.filter(({ state }) => state !== "off").length === 1;
    const settleMs = isLastNode ? SERVED_WITHIN_MS : SETTLE_MS;
    if (world.now - Math.max(quietSince, this.#unsettledAt) < settleMs) return;
    const groups = Map.groupBy(world.rows(), ({ group }) => group);
    for (const [group, rows] of groups) this.#checkGroup(world, group, rows);
  }

  #checkGroup(world: World, group: string, rows: readonly AddressRow[]): void {
    if (world.now - (this.#handedOverAt.get(group) ?? -Infinity) < CLAIM_MS) return;
    this.applied += 1;
    const leaders = new Set<NodeId>();
    for (const { address, candidates } of rows) {
      const answers = [...world.answers(address)];
      const names = answers.map(nodeName);
      const able = candidates.filter(
        ({ node }) => world.nodes[nodeIdOf(node)]?.state === "running",
      );
      if (answers.length > 1 || (answers.length === 0 && able.length > 0)) {
        world.fail(
          this.rule,
          `clients get ${answers.length} nodes for ${address} of group ${group} ` +
            `(${names.join(", ")}); ${able.length} speakers can have it`,
        );
      }
      for (const node of answers) {
        // Without any candidate that can answer, clients remember the last node for a while.
        if (able.length > 0 && !candidates.some((candidate) => candidate.node === nodeName(node))) {
          world.fail(this.rule, `${nodeName(node)} leads ${address}, but isn't a candidate`);
        }
        if (world.nodes[node]?.forwards !== true) {
          world.fail(this.rule, `clients get ${nodeName(node)} for ${address}, but it has failed`);
        }
        leaders.add(node);
      }
    }
    if (leaders.size > 1) {
      const names = [...leaders].map(nodeName).join(", ");
      world.fail(this.rule, `the VIPs of group ${group} have different leaders: ${names}`);
    }
  }
}
