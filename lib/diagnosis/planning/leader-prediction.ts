/**
 * Predicts which node leads a VIP, with the same priorities as the speakers' election. Only
 * speakers know their interfaces, so the prediction assumes that the interfaces of all candidates
 * suit the VIP equally well.
 */
import type { AddressRow } from "../../placement/address-table.ts";
import type { Candidate } from "../../placement/eligibility.ts";
import { comparePriorities } from "../../placement/order.ts";
import { rank } from "../../placement/rank.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";

/** Addresses that always have the same leader, and the nodes that may lead them. */
type Group = Pick<AddressRow, "group" | "candidates">;

/** The candidates that can take an address now, because their speakers are ready. */
export function readyCandidates(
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
  const able = readyCandidates(row, cluster).filter(({ node }) => node !== except);
  return firstOf({ ...row, candidates: able }, cluster, undefined);
}

/**
 * Predicts which node ends up with the group if `leader` leads it now: `leader` itself, or a node
 * with a higher priority that preempts it. Undefined if no node can take it.
 */
export function predictedLeader(
  row: Group,
  cluster: ClusterInfo,
  leader: string | undefined,
): string | undefined {
  const candidates = row.candidates.filter(({ node }) => canLead(node, cluster, leader));
  return firstOf({ ...row, candidates }, cluster, leader);
}

/** Whether `predictedLeader` finds a node. It's much faster. */
export function hasLeader(row: Group, cluster: ClusterInfo, leader: string | undefined): boolean {
  return row.candidates.some(({ node }) => canLead(node, cluster, leader));
}

function canLead(node: string, { parts }: ClusterInfo, leader: string | undefined): boolean {
  // A leader keeps its VIPs while its speaker restarts.
  return node === leader || parts.speakers.ready.has(node);
}

function firstOf(
  { group, candidates }: Group,
  { parts: { notReady, speakers } }: ClusterInfo,
  leader: string | undefined,
): string | undefined {
  const ranked = rank(group, candidates);
  const options = {
    isSticky: speakers.failback === "sticky",
    rankOf: (node: string) => ranked.indexOf(node),
  };
  const priorities = candidates.map((candidate) => ({
    ...candidate,
    interfaceScore: 1,
    isReady: !notReady.has(candidate.node),
    isLeader: candidate.node === leader,
  }));
  return priorities.sort((a, b) => comparePriorities(a, b, options))[0]?.node;
}
