/**
 * Liveness at the client: every VIP that has a live, eligible speaker is reachable SERVED_WITHIN_MS
 * after the last change, also while the network or a node continues to misbehave.
 *
 * Two hosts must reach it. A router never forgets the last gratuitous ARP. A new client sends ARP,
 * and may take any of the answers. Neither knows anything about the speakers.
 */

import type { AddressRow } from "../../../lib/placement/address-table.ts";
import { macOf, nodeIdOf, nodeName } from "../events.ts";
import type { HostId } from "../links.ts";
import type { Checker, FaultKind, World } from "../world.ts";

export const SERVED_WITHIN_MS = 6000;
/** A node that receives nothing sends a gratuitous ARP each minute. The leader may be stalling. */
const DEFENSE_MS = 500;
/** The failures during which the promise holds. With the others, MetalLB may fail too. */
const LASTING: readonly FaultKind[] = ["inbound", "busy", "replay", "flap", "order"];

export class Served implements Checker {
  readonly rule = "clients reach every VIP that has a live speaker";
  /** Number of checked VIPs. */
  applied = 0;
  readonly #since = new Map<string, number>();

  tick(world: World): void {
    const changedAt = Math.max(world.changedAt, world.api.changedAt);
    if (world.now - changedAt < SERVED_WITHIN_MS) return;
    if (world.quietSince(LASTING) === undefined) return;
    for (const row of world.rows()) {
      const problem = hasLiveSpeaker(world, row) ? whyUnreachable(world, row) : undefined;
      this.applied += 1;
      if (problem === undefined) {
        this.#since.delete(row.address);
        continue;
      }
      const since = this.#since.get(row.address) ?? world.now;
      this.#since.set(row.address, since);
      const hasDeafNode = world.nodes.some(({ id }) => world.receivesNothing(id));
      if (hasDeafNode && world.now - since < DEFENSE_MS) continue;
      world.fail(this.rule, `${row.address}: ${problem}`);
    }
  }
}

/** Undefined if the router and a new client both reach a node that serves the VIP. */
export function whyUnreachable(world: World, row: AddressRow): string | undefined {
  const { network } = world;
  const answers = answersFor(world, row.address);
  // A speaker that stalls answers when it continues.
  const isStalled = [...world.leaders(row.address)].some((id) => world.nodes[id]?.isStalled);
  if (answers.length === 0 && !isStalled) return "nobody answers ARP";
  const cached = network.cachedMac(world.gateway, row.address);
  for (const mac of cached === undefined ? answers : [cached, ...answers]) {
    const host = network.quirks.hostOf(mac);
    const who = mac === cached ? "the router" : "a new client";
    if (!serves(world, host, row)) return `${who} sends to ${nodeName(host)}, which can't serve it`;
  }
  return undefined;
}

/** The MAC addresses that the switch or the speakers give to the client. */
function answersFor({ nodes, network, client }: World, address: string): string[] {
  const suppressed = network.quirks.suppressed(address);
  if (suppressed !== undefined) return [suppressed];
  return nodes.flatMap(({ id, answerFor }) => {
    const named = network.links.isCut(client, id) ? undefined : answerFor(address);
    if (named === undefined || network.links.isCut(id, client)) return [];
    return network.quirks.transmit(id, macOf(named)) ?? [];
  });
}

function hasLiveSpeaker(world: World, row: AddressRow): boolean {
  const isForeign = world.network.quirks.foreign.get(world.client)?.has(row.address) === true;
  const nodes = row.candidates.map(({ node }) => nodeIdOf(node));
  return !isForeign && nodes.some((id) => world.nodes[id]?.isSettled && serves(world, id, row));
}

function serves({ nodes, network, client }: World, id: HostId, row: AddressRow): boolean {
  const isConnected = !network.links.isCut(client, id) && !network.links.isCut(id, client);
  const isCandidate = row.candidates.some(({ node }) => node === nodeName(id));
  return nodes[id]?.forwards === true && isConnected && isCandidate && !network.ipLost.has(id);
}
