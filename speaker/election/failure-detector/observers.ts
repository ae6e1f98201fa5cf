/**
 * Decides which node observes which. With up to MAX_ALL_PAIRS nodes, all observe each other. In
 * larger clusters, the OBSERVERS live speakers after a node observe it, on a ring of hashes of the
 * names. Nodes that know the same members compute the same ring, and a new or missing speaker
 * changes few observers. A node without a speaker stays on the ring, because others must notice
 * when it dies. Pure.
 */
import { hash } from "node:crypto";
import { compareText } from "../../../lib/compare-text.ts";

/** Nodes, this one included, up to which all observe all. */
export const MAX_ALL_PAIRS = 16;
/** Most dead nodes that some speakers know, and others don't. */
const MAX_UNKNOWN_DEAD = 4;
/** Observers of a node in a larger cluster. */
export const OBSERVERS = 8;

/** The nodes in the order of the ring, each once. */
export type ObserverRing = readonly string[];

/** Whether a node has a speaker that can observe. */
export type IsLive = (node: string) => boolean;

/** Puts the nodes (this node included, in any order, perhaps twice) on the ring. */
export function observerRing(nodes: Iterable<string>): ObserverRing {
  const places = [...new Set(nodes)].map((node) => ({ node, place: hash("sha1", node) }));
  return places.sort((a, b) => compareText(a.place, b.place)).map(({ node }) => node);
}

/** The nodes that observe `node`, and get its heartbeats. Empty if it isn't on the ring. */
export function observersOf(
  node: string,
  ring: ObserverRing,
  isLive: IsLive = () => true,
): readonly string[] {
  const observers: string[] = [];
  for (const other of othersFrom(node, ring, 1)) {
    if (isLive(other)) observers.push(other);
    if (observers.length === observersIn(ring)) break;
  }
  return observers;
}

/**
 * The nodes that get the heartbeats of `node`: its observers. Speakers that start at different
 * times can know different dead nodes. So in a cluster with few more than MAX_ALL_PAIRS nodes, all
 * get them, because some may think that they must observe this one.
 */
export function receiversOf(node: string, ring: ObserverRing, isLive: IsLive): readonly string[] {
  return ring.length <= MAX_ALL_PAIRS + MAX_UNKNOWN_DEAD
    ? [...othersFrom(node, ring, 1)].filter(isLive)
    : observersOf(node, ring, isLive);
}

/** The nodes that `node` observes: the same relation, seen from the other side. */
export function observedBy(
  node: string,
  ring: ObserverRing,
  isLive: IsLive = () => true,
): readonly string[] {
  const observed: string[] = [];
  let liveBetween = 0;
  for (const other of othersFrom(node, ring, -1)) {
    if (liveBetween >= observersIn(ring)) break;
    observed.push(other);
    if (isLive(other)) liveBetween += 1;
  }
  return observed;
}

function observersIn(ring: ObserverRing): number {
  return ring.length <= MAX_ALL_PAIRS ? ring.length : OBSERVERS;
}

/** The other nodes, beginning with the next one in that direction. */
function* othersFrom(node: string, ring: ObserverRing, direction: 1 | -1): Generator<string> {
  const at = ring.indexOf(node);
  if (at >= 0) {
    for (let step = 1; step < ring.length; step++) {
      yield ring.at((at + direction * step) % ring.length) ?? "";
    }
  }
}
