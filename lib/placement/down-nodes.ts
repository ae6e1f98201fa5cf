/**
 * Which nodes are down, by the vote of the speakers. They know within seconds, and Kubernetes after
 * 50. docs/concepts/node-failure.md explains the vote.
 */
import type { CustomResource } from "../kube/objects.ts";
import { speakerStatusOf } from "./speaker-status.ts";

/** This many votes are always enough. In a large cluster, only a few speakers observe each node. */
const ENOUGH_VOTES = 3;

/** By name of the node: when it stopped answering (RFC 3339). */
export type DownNodes = ReadonlyMap<string, string>;

/**
 * A node is down if the majority of the voters report it dead. The voters are the ready speakers
 * that nobody reports dead. So the last report of a dead node doesn't count, and speakers that only
 * can't reach each other cancel each other's votes.
 *
 * @param statuses the SpeakerStatuses
 * @param ready the nodes whose speaker pod is ready
 */
export function downNodesOf(
  statuses: readonly CustomResource[],
  ready: ReadonlySet<string>,
): DownNodes {
  const reports = statuses
    .filter(({ metadata }) => ready.has(metadata.name))
    .flatMap((object) => {
      const { deadNodes = [] } = speakerStatusOf(object);
      return deadNodes.map((dead) => ({ ...dead, reporter: object.metadata.name }));
    });
  const reportsByNode = Map.groupBy(reports, ({ node }) => node);
  const voters = new Set([...ready].filter((node) => !reportsByNode.has(node)));
  const quorum = Math.min(Math.floor(voters.size / 2) + 1, ENOUGH_VOTES);

  const down = new Map<string, string>();
  for (const [node, ofNode] of reportsByNode) {
    const votes = ofNode.filter(({ reporter }) => voters.has(reporter));
    const [first] = votes.toSorted((a, b) => Date.parse(a.since) - Date.parse(b.since));
    const count = new Set(votes.map(({ reporter }) => reporter)).size;
    if (first !== undefined && count >= quorum) down.set(node, first.since);
  }
  return down;
}
