/** The checker for the first promise of docs/contributing/leadership.md. */

import type { Instant } from "../../../speaker/state-machine/machine.ts";
import { type Checker, type ClusterState, Violation } from "../cluster-state.ts";
import { type NodeId, nodeName, type SimEvent } from "../events.ts";
import type { Moment, NodeFacts, Span } from "../history.ts";
import { type Cut, EXCEPTIONS } from "./exceptions.ts";
import { compareConfiguration, interfaceKey, MATCH, ranksBefore } from "./priority.ts";
import { STATED_MS } from "./stated-times.ts";

/** The history has the start and the end of a fault only to the nearest tick. */
const TOLERANCE_MS = 60;
/** A speaker's last answer can be one probe interval older than its failure. */
const PROBE_INTERVAL_MS = 300;
/** A node that works for less than this between two failures may not get a probe. */
const RETRY_INTERVAL_MS = 100;
/** A speaker can act on a state that is this old, because its watch is late or it was paused. */
const REACTION_MS = 5_000;
/** A fault that ended this long before a move doesn't explain it. */
const AFTERMATH_MS = 10_000;

type Condition = (moment: Moment) => boolean;

/** One way in which the node of a connection can be worse than another node. */
interface Failure {
  readonly ms: number;
  readonly hasFailed: Condition;
  /** Another node hasn't failed in this way. */
  readonly hasAlternative: Condition;
  /** The network has failed all nodes in this way. */
  readonly isShared: Condition;
}

/** Checks that each cut connection has one of the reasons that the promise allows. */
export class NoNeedlessCutChecker implements Checker {
  readonly invariant = "no needless cut";
  /** Number of cut connections that were judged. */
  checks = 0;
  /** If set, it receives each violation, and the run goes on. */
  onViolation: ((violation: Violation) => void) | undefined;

  event(event: SimEvent, cluster: ClusterState): void {
    if (event.kind !== "cut") return;
    this.checks += 1;
    const { history } = cluster;
    history.observe(cluster);
    const cut = { ...event, cluster, history, since: earliestCause(event, cluster) };
    const reasons = [
      isIneligible,
      isRegrouped,
      couldNotServe,
      losesSplitBrain,
      isOutranked,
      yieldsByRank,
    ];
    if (reasons.some((reason) => reason(cut))) return;
    if (EXCEPTIONS.some(({ allowsCut }) => allowsCut?.(cut) === true)) return;
    const [from, to] = [nodeName(event.from), nodeName(event.to)];
    const text = `a connection to ${event.address} on ${from} is cut by ${to}`;
    if (this.onViolation === undefined) cluster.fail(this.invariant, text);
    this.onViolation(new Violation(this.invariant, cluster.now, text));
  }
}

/** What has ended before this time can't be the reason for the cut. */
function earliestCause(
  { address, to, openedAt }: Pick<Cut, "address" | "to" | "openedAt">,
  cluster: ClusterState,
): Instant {
  const { history, nodes, now } = cluster;
  // Clients notice a move only when they can reach the new node, which can be much later. And a
  // leader can lose a VIP while nobody can serve it, long before another node takes it.
  const movedAt = cluster.leaders(address).has(to) ? (nodes[to]?.tookAt(address) ?? now) : now;
  const isVacant: Condition = (moment) =>
    !nodes.some(({ id }) => moment.couldLead(id, cluster.gateway, address));
  const vacantAt = history.spans(movedAt - REACTION_MS, isVacant).at(-1)?.from ?? movedAt;
  const lostAt = Math.min(movedAt, vacantAt);
  return Math.max(lostAt - AFTERMATH_MS, Math.min(openedAt, now - REACTION_MS));
}

function isIneligible({ history, since, from, address }: Cut): boolean {
  return history.lasted(0, since, (moment) => {
    const isEligible = ({ id }: NodeFacts): boolean => moment.isEligible(id, address);
    return !isEligible(moment.node(from)) && moment.nodes.some(isEligible);
  });
}

/** The configuration has changed which addresses must be on one node. */
function isRegrouped({ history, since, address }: Cut): boolean {
  const membersOf = (moment: Moment): string => {
    const rows = moment.facts.rows.filter(({ group }) => group === moment.row(address)?.group);
    return rows.map((row) => row.address).join();
  };
  const present = membersOf(history.present);
  return history.lasted(0, since, (moment) => ![present, ""].includes(membersOf(moment)));
}

/** The node couldn't serve a client for the stated time, while another node could. */
function couldNotServe(cut: Cut): boolean {
  const { history, from, address } = cut;
  return history.present.clients.some((client) => {
    return hasLasted(cut, {
      ms: STATED_MS.outage,
      hasFailed: (moment) => !moment.canServe(from, client, address),
      hasAlternative: (moment) =>
        moment.nodes.some(({ id }) => moment.couldLead(id, client, address)),
      isShared: (moment) => !moment.nodes.some(({ id }) => moment.isBetween(id, client, address)),
    });
  });
}

/**
 * The node or its speaker was out of reach for the stated time, for a speaker that had a network.
 * Or else the connection was opened during a split brain, with the node that has it now.
 */
function losesSplitBrain(cut: Cut): boolean {
  const { cluster, history, address, from, to, openedAt } = cut;
  const hasKeptSpeaker = !history.lasted(0, openedAt, (moment) => !moment.node(to).hasSpeaker);
  const wasLeader = (cluster.nodes[to]?.tookAt(address) ?? Infinity) <= openedAt;
  // A former leader wins nothing, nor does one without its own IP address against one with it.
  const hasIp = (id: NodeId): boolean => history.present.node(id).hasIp;
  const mayWin = cluster.leaders(address).has(to) && (hasIp(to) || !hasIp(from));
  if (hasKeptSpeaker && wasLeader && mayWin) return true;
  return history.present.nodes.some(({ id }) => id !== from && wasOutOfReach(cut, id));
}

function wasOutOfReach(cut: Cut, observer: NodeId): boolean {
  const { history, from } = cut;
  const isOnline = (moment: Moment, id: NodeId): boolean =>
    moment.node(id).hasIp && moment.receives(id);
  const observed = {
    hasAlternative: (moment: Moment) => moment.speakerWorks(observer) && isOnline(moment, observer),
    isShared: (moment: Moment) => !moment.nodes.some(({ id }) => isOnline(moment, id)),
  };
  const isSpeakerSilent: Condition = (moment) => {
    const { isPaused } = moment.node(from);
    return isPaused || !moment.speakerWorks(from) || !moment.canTalk(observer, from);
  };
  const isNodeSilent: Condition = (moment) => {
    const kernelAnswers = moment.node(from).isAwake && moment.exchangePackets(observer, from);
    return !kernelAnswers && isSpeakerSilent(moment);
  };
  if (hasLasted(cut, { ...observed, ms: STATED_MS.outage, hasFailed: isNodeSilent })) return true;
  return failuresOf(cut, isSpeakerSilent).some((span) => {
    const isUnannounced: Condition = (moment) =>
      moment.node(from).stopReason === undefined || !moment.canTalk(observer, from);
    const isAnnounced = !history.spans(span.from, isUnannounced).some((each) => {
      return each.from < span.to && each.to > span.from;
    });
    const ms = (isAnnounced ? STATED_MS.restart : STATED_MS.silence) - PROBE_INTERVAL_MS;
    const hasFailed: Condition = ({ facts }) => facts.at >= span.from && facts.at < span.to;
    // A speaker that doesn't run serves no new clients, whatever the network does.
    const isGone = history.lasted(ms, span.from, (moment) => !moment.speakerWorks(from));
    return isGone || hasLasted(cut, { ...observed, ms, hasFailed });
  });
}

/** Another node has had a higher priority by keys 1 to 7 for the stated delay. */
function isOutranked(cut: Cut): boolean {
  return cut.history.present.nodes.some(({ id }) => {
    return [byConfiguration, byInterfaces, byReadiness].some(
      (by) => id !== cut.from && by(cut, id),
    );
  });
}

/** By how much the node's key 1 is better than that of the connection's node. */
function advantageOf(moment: Moment, id: NodeId, { from, address }: Cut): number | undefined {
  const row = moment.row(address);
  if (row === undefined || !moment.isEligible(id, address)) return undefined;
  return interfaceKey(moment, id, row) - interfaceKey(moment, from, row);
}

function byConfiguration(cut: Cut, id: NodeId): boolean {
  const { history, since, from, address } = cut;
  return history.lasted(0, since, (moment) => {
    const row = moment.row(address);
    if (row === undefined || !moment.node(id).hasSpeaker) return false;
    const isNamed = row.candidates.some(({ interfaces }) => interfaces !== undefined);
    const hasLink = moment.linkTo(from, address)?.carrier === true;
    const advantage = advantageOf(moment, id, cut) ?? -1;
    if (advantage > MATCH.own / 2 || (advantage > 0 && isNamed && hasLink)) return true;
    if (!hasLink && advantage === 0 && moment.linkTo(id, address)?.carrier !== true) return false;
    return advantage >= 0 && compareConfiguration(row, id, from) > 0;
  });
}

function byInterfaces(cut: Cut, id: NodeId): boolean {
  const { history, since, from, address } = cut;
  const isAhead: Condition = (moment) => (advantageOf(moment, id, cut) ?? 0) > 0;
  const hasLink = (moment: Moment, each: NodeId): boolean =>
    moment.linkTo(each, address)?.carrier === true;
  const row = history.present.row(address);
  const hasBetterSubnets: Condition = (moment) =>
    row !== undefined &&
    interfaceKey(moment, id, row, false) > interfaceKey(moment, from, row, false);
  // A speaker that starts can't know how recent a change is.
  const startsAhead: Condition = (moment) =>
    (moment.node(id).isStarting || moment.node(from).isStarting) && isAhead(moment);
  const lostLink = {
    ms: STATED_MS.outage,
    hasFailed: (moment: Moment) => !hasLink(moment, from),
    hasAlternative: isAhead,
    isShared: (moment: Moment) => !moment.nodes.some((node) => hasLink(moment, node.id)),
  };
  return (
    hasLasted(cut, lostLink) ||
    history.lasted(STATED_MS.subnets - TOLERANCE_MS, since, hasBetterSubnets) ||
    history.lasted(0, since, startsAhead)
  );
}

function byReadiness({ history, since, from, at, address }: Cut, id: NodeId): boolean {
  const isStale: Condition = (moment) =>
    !moment.node(from).isReady && moment.node(from).hasStaleRules;
  const isAhead: Condition = (moment) =>
    isStale(moment) && moment.node(id).isReady && moment.isEligible(id, address);
  const firstAt = history.spans(0, (moment) => !moment.node(from).isReady).at(-1)?.from ?? at;
  const isSettled =
    history.lasted(STATED_MS.readiness - TOLERANCE_MS, since, isStale) ||
    at - firstAt >= STATED_MS.flapping - TOLERANCE_MS;
  return isSettled && history.lasted(0, since, isAhead);
}

/** Key 9 counts with `failback: rank`, and for the first leader of a new VIP. */
function yieldsByRank(cut: Cut): boolean {
  const { cluster, history, from, to, address, at, openedAt, isFirst } = cut;
  const isAhead: Condition = (moment) => {
    const row = moment.row(address);
    return row !== undefined && ranksBefore(row, to, from);
  };
  const wasWithdrawn = history.lasted(0, openedAt, (moment) => moment.row(address) === undefined);
  // The first leader can have later connections too, after a split brain.
  const addedAt = history.spans(0, (moment) => moment.row(address) !== undefined).at(-1)?.from ?? 0;
  const tookAt = cluster.nodes[from]?.tookAt(address) ?? Infinity;
  const isFirstLeader = isFirst || tookAt - addedAt < STATED_MS.skew;
  const ledMs = at - (isFirst ? openedAt : tookAt);
  const isNew = isFirstLeader && !wasWithdrawn && ledMs < STATED_MS.newVip + STATED_MS.handover;
  return (isNew || cluster.failback === "rank") && history.lasted(0, at - REACTION_MS, isAhead);
}

/**
 * Whether a failure has lasted for its stated time, and there was an alternative then. After a loss
 * that all nodes share, no node counts as an alternative until the others have had time to recover.
 */
function hasLasted(cut: Cut, failure: Failure): boolean {
  const { history } = cut;
  const { ms, hasFailed, hasAlternative, isShared } = failure;
  return failuresOf(cut, hasFailed).some(({ from, to }) => {
    const shared = history.spans(from, isShared).filter((span) => {
      return span.to - Math.max(span.from, from) >= STATED_MS.outage + TOLERANCE_MS;
    });
    const isRecovering = (time: Instant): boolean =>
      shared.some((span) => time > span.from && time < span.to + STATED_MS.recovery - TOLERANCE_MS);
    return history.spans(from, hasAlternative).some((span) => {
      const time = Math.min(span.to, to);
      return time >= Math.max(span.from, from + ms - TOLERANCE_MS) && !isRecovering(time);
    });
  });
}

/** The spans of a failure that can explain the cut. A very short break doesn't end a span. */
function failuresOf({ history, since }: Cut, hasFailed: Condition): Span[] {
  const joined: { from: Instant; to: Instant }[] = [];
  for (const span of history.spans(since, hasFailed)) {
    const later = joined.at(-1);
    if (later !== undefined && later.from - span.to <= RETRY_INTERVAL_MS) later.from = span.from;
    else joined.push({ ...span });
  }
  return joined;
}
