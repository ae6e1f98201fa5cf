/**
 * The priority of the nodes, from their true state. It implements the order in
 * docs/contributing/leadership.md a second time, so that it doesn't share the mistakes of the
 * speakers' comparator.
 */

import { isIpv6 } from "../../../lib/net/ip-address.ts";
import type { AddressRow } from "../../../lib/placement/address-table.ts";
import { rank } from "../../../lib/placement/rank.ts";
import { isInSubnet } from "../../../speaker/election/vip/interfaces.ts";
import type { Checker, ClusterState } from "../cluster-state.ts";
import { type NodeId, nodeName } from "../events.ts";
import type { Moment } from "../history.ts";
import { STATED_MS } from "./stated-times.ts";

/** How well a node's interfaces reach the network of an address, which is key 1. */
export const MATCH = { none: 0, routed: 1, inSubnet: 10, own: 100 } as const;

/**
 * Key 1 of a node: the sum of its `MATCH` for all addresses that move together with this one.
 *
 * @param needsLink if false, an interface counts with its addresses although it has no carrier
 */
export function interfaceKey(
  moment: Moment,
  id: NodeId,
  row: AddressRow,
  needsLink = true,
): number {
  const { group, candidates } = row;
  const named = candidates.find(({ node }) => node === nodeName(id))?.interfaces;
  const links = moment.node(id).links.filter(({ name, carrier, noArp, master }) => {
    return (
      (carrier || !needsLink) && !noArp && master === undefined && named?.includes(name) !== false
    );
  });
  const matchOf = ({ address }: AddressRow): number => {
    const capable = links.filter(({ addresses = [] }) => {
      return !isIpv6(address) || addresses.some((own) => isIpv6(own.address));
    });
    const own = capable.flatMap(({ addresses = [] }) => addresses);
    if (capable.length === 0) return MATCH.none;
    if (own.some((each) => each.address === address)) return MATCH.own;
    const isInside = named !== undefined || isInSubnet({ addresses: own }, address);
    return isInside ? MATCH.inSubnet : MATCH.routed;
  };
  const others = moment.facts.rows.filter(
    (each) => each.group === group && each.address !== row.address,
  );
  return [row, ...others].map(matchOf).reduce((sum, match) => sum + match, 0);
}

/**
 * Compares a node with the leader by the keys that come from the configuration, which are 2, 3, 5,
 * 6, and 7. Positive if the node has the higher priority, and 0 unless both are candidates.
 */
export function compareConfiguration(row: AddressRow, id: NodeId, leader: NodeId): number {
  const [keys, leaderKeys] = [id, leader].map((each) => {
    const candidate = row.candidates.find(({ node }) => node === nodeName(each));
    if (candidate === undefined) return undefined;
    const { isTerminating, isLastResort, isCordoned, score, servingPenalty = 0 } = candidate;
    const flags = [isTerminating, isLastResort, isCordoned].map((flag) => Number(!flag));
    return [-servingPenalty, ...flags, score];
  });
  if (keys === undefined || leaderKeys === undefined) return 0;
  return keys.map((key, index) => key - (leaderKeys[index] ?? 0)).find(Boolean) ?? 0;
}

/** Whether the node comes before the leader by MetalLB's hash, which is key 10. */
export function ranksBefore(
  { group, candidates }: AddressRow,
  id: NodeId,
  leader: NodeId,
): boolean {
  const pair = candidates.filter(({ node }) => node === nodeName(id) || node === nodeName(leader));
  return id !== leader && rank(group, pair)[0] === nodeName(id);
}

/**
 * Checks at the end of a run that the addresses of each group have one leader, and that no node
 * should have preempted it. It skips the nodes whose interfaces or readiness changed recently.
 */
export class PriorityChecker implements Checker {
  readonly invariant = "the first node in the order leads in the end";
  /** Number of checked leaders. */
  checks = 0;

  end(cluster: ClusterState): void {
    for (const rows of Map.groupBy(cluster.rows(), ({ group }) => group).values()) {
      const [row] = rows;
      const [leader, second] = new Set(
        rows.flatMap(({ address }) => [...cluster.leaders(address)]),
      );
      if (row === undefined || leader === undefined) continue;
      // During a handover, both nodes answer. Then the successor keeps the VIP for the same time.
      const isRecent = (id: NodeId): boolean =>
        cluster.now - (cluster.nodes[id]?.tookAt(row.address) ?? -Infinity) < STATED_MS.handover;
      if (isRecent(leader) || (second !== undefined && isRecent(second))) continue;
      this.checks += 1;
      const first =
        second ?? cluster.nodes.find(({ id }) => mustPreempt(cluster, row, id, leader))?.id;
      if (first === undefined) continue;
      cluster.fail(
        this.invariant,
        `${nodeName(leader)} leads ${row.group}, not only ${nodeName(first)}`,
      );
    }
  }
}

function mustPreempt(cluster: ClusterState, row: AddressRow, id: NodeId, leader: NodeId): boolean {
  const { history, now, failback } = cluster;
  const { present } = history;
  const hasChanged = (moment: Moment): boolean =>
    [id, leader].some((each) => {
      const [then, today] = [moment.node(each), present.node(each)];
      const isAffected = !then.isReady || !today.isReady;
      const differs = (["isReady", "hasStaleRules", "hasSpeaker", "isWatching"] as const).some(
        (fact) => {
          return then[fact] !== today[fact];
        },
      );
      return then.links !== today.links || (isAffected && differs);
    });
  if (!present.speakerWorks(id) || !present.isEligible(id, row.address)) return false;
  if (!present.isEligible(leader, row.address)) return true;
  const isAhead = (): boolean => {
    const [node, leading] = [present.node(id), present.node(leader)];
    const isLeaderStale = !leading.isReady && leading.hasStaleRules;
    if (!node.isReady || (isLeaderStale && node.hasStaleRules)) return false;
    const byRank = failback === "rank" && ranksBefore(row, id, leader);
    const servesAlike = row.candidates.every(
      ({ servingPenalty = 0, isTerminating }) => servingPenalty === 0 && isTerminating !== true,
    );
    const difference =
      interfaceKey(present, id, row) - interfaceKey(present, leader, row) ||
      Number(isLeaderStale && servesAlike) ||
      compareConfiguration(row, id, leader) ||
      Number(byRank);
    return difference > 0;
  };
  const since = now - STATED_MS.readiness - 2 * STATED_MS.handover;
  return isAhead() && !history.lasted(0, since, hasChanged);
}
