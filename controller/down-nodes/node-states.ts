/** Decides which nodes are down, from the speakers' reports and the controller's probe. Pure. */
import type { Node } from "../../lib/kube/objects.ts";
import { isNotReady } from "../../lib/placement/object-info.ts";
import { countVotes, type Report } from "../../lib/status/down-nodes.ts";

/**
 * What the controller concludes about one node.
 *
 * - `up`: the Node is Ready, and hasn't failed the controller's probe.
 * - `unavailable`: the Node isn't Ready, or has failed the probe, but too little shows that it's
 *   down. Its speaker has no vote, and no Service can rely on its pods. Herald leaves them alone.
 * - `down`: it has failed the probe, and the speakers agree. Herald marks its pods as not ready.
 *
 * A node that a speaker reports as failed, but that isn't `down`, has `whyNotDown` for the log.
 * Whether a node is only *unreachable* follows from the reports alone: see `unreachableNodesOf`.
 */
export type NodeState =
  | { readonly kind: "down"; readonly whyNotDown?: never }
  | { readonly kind: "up" | "unavailable"; readonly whyNotDown?: string };

/** The state of each node, by the node's name. */
export type NodeStates = ReadonlyMap<string, NodeState>;

/**
 * Why a reported node doesn't count as down, and what the user can do. Each text ends the log
 * message "Node ... is reported as down, but pods on it stay ready, because ...".
 */
const WHY_NOT_DOWN = {
  noNodeAnswers:
    "no other node answers the controller either. " +
    "Allow TCP connections from the controller to the kubelet port of all nodes, without a proxy",
  answersProbe:
    "either it answers the controller, or a local NetworkPolicy or firewall rejects the probe. " +
    "Check the network between the nodes, and the controller's egress rules",
  mostNodesNotUp: "more than half of the nodes are down or not ready. Check the network",
  splitNetwork: "its side reports this side as down, too. Check the network between the nodes",
  tooFewVotes: "too few speakers agree. Check the network between the nodes",
} as const;

/** What the controller has observed in one pass. */
export interface NodeObservations {
  readonly nodes: readonly Node[];
  /** The nodes with a ready speaker. */
  readonly speakers: ReadonlySet<string>;
  readonly reports: readonly Report[];
  /** The nodes that the controller has probed, and that a ready speaker still reports as failed. */
  readonly suspects: ReadonlySet<string>;
  /** The nodes that have failed the probe. Undefined if no node at all has answered it. */
  readonly silent: ReadonlySet<string> | undefined;
}

/**
 * The state of each node, by name. For example, node c of a, b, and c is `down` if it has failed
 * the probe, and the speakers of a and b report it. If only a reports it, it's `unavailable`.
 */
export function nodeStatesOf(observations: NodeObservations): Map<string, NodeState> {
  const { nodes, speakers, reports, suspects, silent } = observations;
  const notUp = new Set([...nodes.filter(isNotReady).map(nameOf), ...(silent ?? [])]);
  const voters = speakers.difference(notUp);
  const votedDown = countVotes(reports, voters);
  // A node that is down writes no report. So if the speakers of the nodes that aren't up have voted
  // one of the voters down, the network is split, and only the larger side may act. Otherwise, both
  // halves of an even split would mark each other's pods as not ready.
  const otherSide = speakers.intersection(notUp);
  const isVoterReported = !voters.isDisjointFrom(countVotes(reports, otherSide));
  const mustYield = isVoterReported && voters.size <= otherSide.size;
  const stateOf = (node: string): NodeState => {
    const kind = notUp.has(node) ? "unavailable" : "up";
    if (!suspects.has(node)) return { kind };
    if (silent === undefined) return { kind, whyNotDown: WHY_NOT_DOWN.noNodeAnswers };
    if (!silent.has(node)) return { kind, whyNotDown: WHY_NOT_DOWN.answersProbe };
    if (2 * notUp.size > nodes.length) return { kind, whyNotDown: WHY_NOT_DOWN.mostNodesNotUp };
    if (mustYield) return { kind, whyNotDown: WHY_NOT_DOWN.splitNetwork };
    return votedDown.has(node) ? { kind: "down" } : { kind, whyNotDown: WHY_NOT_DOWN.tooFewVotes };
  };
  return new Map(nodes.map(nameOf).map((node) => [node, stateOf(node)]));
}

/** The names of the nodes that are in one of these states. */
export function nodesIn(states: NodeStates, ...kinds: NodeState["kind"][]): ReadonlySet<string> {
  return new Set([...states].filter(([, { kind }]) => kinds.includes(kind)).map(([node]) => node));
}

/** The name of a Node. */
export function nameOf({ metadata }: Node): string {
  return metadata.name;
}
