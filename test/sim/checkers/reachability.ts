/** The checker that looks at the VIPs as clients do. */

import type { AddressRow } from "../../../lib/placement/address-table.ts";
import { LEARN_CLAIMS_MS } from "../../../speaker/election/timing.ts";
import type { Checker, FaultKind, ClusterState } from "../cluster-state.ts";
import { macOf, nodeIdOf, nodeName } from "../events.ts";
import type { HostId } from "../links.ts";

/** The time after the last change of faults or Services by which clients must reach a VIP. */
export const SERVED_WITHIN_MS = 6000;
/**
 * How long an isolated node may mislead clients. It sends one gratuitous ARP for each VIP that it
 * takes, which can be late in a large cluster. The real leader corrects that, but may be stalling.
 * If the stalls of the others have cost it the quorum, it first waits for their claims.
 */
const DEFENSE_MS = 500 + LEARN_CLAIMS_MS;
/** The faults during which VIPs must be reachable. During the others, MetalLB may fail too. */
const LASTING: readonly FaultKind[] = ["inbound", "busy", "replay", "flap", "order"];

/**
 * Checks that clients reach every VIP that has a live, eligible speaker, from `SERVED_WITHIN_MS`
 * after the last change, even while a fault in `LASTING` goes on.
 *
 * Two hosts must reach the VIP, and neither knows anything about the speakers. The router never
 * forgets the last gratuitous ARP. A new client sends an ARP request, and may take any reply.
 */
export class ReachabilityChecker implements Checker {
  readonly invariant = "clients reach every VIP that has a live speaker";
  /** Number of checked VIPs. */
  checks = 0;
  readonly #since = new Map<string, number>();

  tick(cluster: ClusterState): void {
    const changedAt = Math.max(cluster.changedAt, cluster.api.changedAt);
    if (cluster.now - changedAt < SERVED_WITHIN_MS) return;
    if (cluster.faultFreeSince(LASTING) === undefined) return;
    for (const row of cluster.rows()) {
      const problem = hasLiveSpeaker(cluster, row) ? whyUnreachable(cluster, row) : undefined;
      this.checks += 1;
      if (problem === undefined) {
        this.#since.delete(row.address);
        continue;
      }
      const since = this.#since.get(row.address) ?? cluster.now;
      this.#since.set(row.address, since);
      const hasIsolatedNode = cluster.nodes.some(({ id }) => cluster.receivesNothing(id));
      if (hasIsolatedNode && cluster.now - since < DEFENSE_MS) continue;
      cluster.fail(this.invariant, `${row.address}: ${problem}`);
    }
  }
}

/**
 * Says why the router or a new client can't reach a node that serves the VIP. Returns undefined if
 * both can.
 */
export function whyUnreachable(cluster: ClusterState, row: AddressRow): string | undefined {
  const { network } = cluster;
  const answers = answersFor(cluster, row.address);
  // If the leader's speaker is paused, the ARP request waits in its socket and is answered after
  // the pause. So the missing reply doesn't count as a failure.
  const isStalled = [...cluster.leaders(row.address)].some((id) => cluster.nodes[id]?.isStalled);
  if (answers.length === 0 && !isStalled) return "nobody answers ARP";
  const cached = network.cachedMac(cluster.gateway, row.address);
  for (const mac of cached === undefined ? answers : [cached, ...answers]) {
    const host = network.arp.hostOf(mac);
    const who = mac === cached ? "the router" : "a new client";
    if (!serves(cluster, host, row)) {
      return `${who} sends to ${nodeName(host)}, which can't serve it`;
    }
  }
  return undefined;
}

/** The MAC addresses in the replies that a client would get to an ARP request for the VIP. */
function answersFor({ nodes, network, client }: ClusterState, address: string): string[] {
  const suppressed = network.arp.replyOfSwitch(address);
  if (suppressed !== undefined) return [suppressed];
  return nodes.flatMap(({ id, answerFor }) => {
    const named = network.links.isBlocked(client, id) ? undefined : answerFor(address);
    if (named === undefined || network.links.isBlocked(id, client)) return [];
    return network.arp.visibleMac(id, macOf(named)) ?? [];
  });
}

function hasLiveSpeaker(cluster: ClusterState, row: AddressRow): boolean {
  const isForeign = cluster.network.arp.foreignIps.get(cluster.client)?.has(row.address) === true;
  const nodes = row.candidates.map(({ node }) => nodeIdOf(node));
  return !isForeign && nodes.some((id) => cluster.nodes[id]?.isSettled && serves(cluster, id, row));
}

function serves({ nodes, network, client }: ClusterState, id: HostId, row: AddressRow): boolean {
  const isConnected = !network.links.isBlocked(client, id) && !network.links.isBlocked(id, client);
  const isCandidate = row.candidates.some(({ node }) => node === nodeName(id));
  return nodes[id]?.forwards === true && isConnected && isCandidate && !network.ipLost.has(id);
}
