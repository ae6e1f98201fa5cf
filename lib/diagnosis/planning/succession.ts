/**
 * Predicts which node leads an address next. As in `speaker/election/vip/vip-view.ts`, it's the
 * fittest candidate that is first in rank. Only speakers know their interfaces, so the prediction
 * assumes that all candidates have one in the VIP's subnet.
 */
import type { AddressRow } from "../../placement/address-table.ts";
import type { Candidate } from "../../placement/eligibility.ts";
import { rank } from "../../placement/rank.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";

type Group = Pick<AddressRow, "group" | "candidates" | "order">;

/** The candidates that can take an address now, because their speakers are ready. */
export function ableCandidates(
  { candidates }: Pick<AddressRow, "candidates">,
  { parts: { speakers } }: ClusterInfo,
): readonly Candidate[] {
  return candidates.filter(({ node }) => speakers.ready.has(node));
}

/**
 * The node that wins an election for the group. Undefined if no node can take it.
 *
 * @param except a node that doesn't take part, such as a leader that has failed
 */
export function electedNode(row: Group, cluster: ClusterInfo, except?: string): string | undefined {
  const able = ableCandidates(row, cluster).filter(({ node }) => node !== except);
  const names = new Set(able.map(({ node }) => node));
  const order = row.order?.filter((node) => names.has(node)) ?? rank(row.group, able);
  return order.find((node) => !cluster.parts.notReady.has(node)) ?? order[0];
}
