/**
 * Predicts what happens to the addresses when you drain a node and then stop it. A drain removes
 * the pods of applications, but not the speaker. So most addresses move only when the node stops.
 */
import { servesOn } from "../../../lib/placement/endpoints.ts";
import type { ClusterView, ServiceEntry } from "../view/cluster-view.ts";
import { withCordon, withoutPodsOn, withoutSpeakerOn } from "./drain-stages.ts";
import { lossOf, Outcomes } from "./outcomes.ts";

/** What a drain does to a Service. */
export interface PredictedMove {
  /** "namespace/name". */
  readonly service: string;
  readonly addresses: readonly string[];
  /** The present leader. Without one, the node that is drained. */
  readonly from: string;
  /** The next leader. Absent if the Service is lost. */
  readonly to?: string;
  /** Why the Service is lost, for programs, such as "NoPods". Absent if it isn't. */
  readonly failure?: string;
  /** What happens and when, as a sentence. */
  readonly message: string;
}

/** The cluster after one step of the drain. */
interface Stage {
  /** The step, as a clause such as "node1 stops". */
  readonly when: string;
  readonly outcomes: Outcomes;
}

interface Drain {
  readonly node: string;
  readonly now: Outcomes;
  readonly cordoned: Stage;
  readonly evicted: Stage;
  readonly stopped: Stage;
}

type Loss = Required<Pick<PredictedMove, "failure" | "message">>;

/**
 * Returns each Service that is lost, or gets another leader, if the node is drained and stopped.
 * Those that are lost come first.
 */
export function simulateDrain(view: ClusterView, node: string): PredictedMove[] {
  const movable = movableServices(view, node);
  const drain = drainOf(view, node, movable);
  const moves = [...view.services.values()].flatMap((entry): PredictedMove | [] => {
    const { key, ingress } = entry.info;
    const from = entry.leader?.node ?? node;
    const subject = { service: key, addresses: ingress.flatMap((each) => each ?? []), from };
    const loss = lossBy(drain, entry);
    if (loss !== undefined) return { ...subject, ...loss };
    if (!movable.has(key) || drain.stopped.outcomes.of(key).layer2.length === 0) return [];
    const to = drain.stopped.outcomes.leaderOf(key);
    if (to === undefined || to === from) return [];
    const stages = [drain.cordoned, drain.evicted];
    const { when } = stages.find(({ outcomes }) => outcomes.leaderOf(key) === to) ?? drain.stopped;
    return { ...subject, to, message: `${to} takes over when ${when}.` };
  });
  return moves.sort((a, b) => Number(a.to !== undefined) - Number(b.to !== undefined));
}

/** The Services that the node leads, and those whose leader can depend on the node's pods. */
function movableServices({ services, table }: ClusterView, node: string): Set<string> {
  const keys = [...services].flatMap(([key, { info, leader, serving }]) => {
    if (leader === undefined || leader.node === node) return leader ? [key] : [];
    const together = serving.nodes.has(node) ? (table.groupOf(key)?.services ?? []) : [];
    return info.localTraffic || together.length > 1 ? together : [];
  });
  return new Set(keys.filter((key) => services.get(key)?.leader !== undefined));
}

function drainOf(view: ClusterView, node: string, movable: ReadonlySet<string>): Drain {
  /** The view in which the VIPs have moved to the winners of this stage. */
  const settled = (outcomes: Outcomes): ClusterView => {
    const leaders = new Map(outcomes.view.leaders);
    for (const key of movable) {
      const group = outcomes.view.table.firstRowOf(key)?.group;
      const leader = outcomes.leaderOf(key);
      if (group !== undefined && leader !== undefined) leaders.set(group, leader);
    }
    return { ...outcomes.view, leaders };
  };
  const cordoned = new Outcomes(withCordon(node, view));
  const evicted = new Outcomes(withoutPodsOn(node, settled(cordoned)));
  const stopped = new Outcomes(withoutSpeakerOn(node, settled(evicted)));
  return {
    node,
    now: new Outcomes(view),
    cordoned: { when: `${node} is cordoned`, outcomes: cordoned },
    evicted: { when: `the pods leave ${node}`, outcomes: evicted },
    stopped: { when: `${node} stops`, outcomes: stopped },
  };
}

/** How the drain ends the Service for some or all of its clients. Undefined if it doesn't. */
function lossBy(drain: Drain, entry: ServiceEntry): Loss | undefined {
  const { node, now, evicted, stopped } = drain;
  const { key } = entry.info;
  const loss = lossOf(key, now, stopped.outcomes);
  if (loss === undefined) return partialLossBy(drain, entry) ?? unexplainedLossBy(drain, entry);
  const early = lossOf(key, now, evicted.outcomes);
  if (early === undefined) {
    const message =
      stopped.outcomes.leaderOf(key) !== undefined || loss.reason === "NoPodOnLeader"
        ? `The Service is unreachable as soon as ${stopped.when}. ${loss.message}`
        : describeLastNode(node, now.leaderOf(key) === node);
    return { failure: loss.reason, message };
  }
  const message =
    evicted.outcomes.view.services.get(key)?.serving.any === true
      ? `The Service is unreachable as soon as ${evicted.when}. ${early.message}`
      : describeLastPods(node, entry);
  return { failure: early.reason, message };
}

/** The loss of a port, or of the clients in the VIP's subnet. */
function partialLossBy({ node, now, stopped }: Drain, { info }: ServiceEntry): Loss | undefined {
  const { key } = info;
  const before = now.of(key);
  if (before.unserved.length === before.addresses.length) return undefined;
  const { layer2 } = stopped.outcomes.of(key);
  // Those clients don't ask a router, so BGP doesn't help them.
  if (layer2.length < before.layer2.length && now.isLeaderInSubnet(key) !== false) {
    const message =
      `Without ${node}, no node serves it in layer 2 mode. ` +
      "Only clients behind a BGP router still reach it.";
    return { failure: "NoLeader", message };
  }
  const left = servedPortsOf(key, stopped.outcomes);
  if (left >= servedPortsOf(key, now)) return undefined;
  const message =
    left === 0
      ? `The Service is unreachable without the pods on ${node}: no other pod has its targetPort.`
      : `Without the pods on ${node}, no pod gets the traffic of some of its ports.`;
  return { failure: "NoTargetPort", message };
}

/** How many of the Service's ports have a pod where the traffic arrives. */
function servedPortsOf(key: string, outcomes: Outcomes): number {
  const entry = outcomes.view.services.get(key);
  if (entry === undefined) return 0;
  const { portGroups } = entry.serving;
  if (portGroups === undefined) return entry.ports.length - entry.missingPorts.length;
  const leader = portGroups.length > 1 ? outcomes.leaderOf(key) : undefined;
  const served = portGroups.filter(({ serving }) => !leader || servesOn(leader, serving));
  return new Set(served.flatMap(({ ports }) => ports)).size;
}

/**
 * The loss of a Service that only its statuses show as announced. Speakers keep using the last
 * valid version of a resource, which the cluster no longer has.
 */
function unexplainedLossBy({ node, now, evicted }: Drain, entry: ServiceEntry): Loss | undefined {
  const { info, leader, sent, serving } = entry;
  const nodes = leader === undefined ? sent.map((route) => route.node) : [leader.node];
  if (nodes.length === 0 || !serving.any) return undefined;
  const isExplained =
    leader === undefined
      ? now.bgp.advertisersOf(entry).length > 0
      : now.view.table.firstRowOf(info.key) !== undefined;
  if (isExplained) return undefined;
  if (evicted.outcomes.view.services.get(info.key)?.serving.any === false) {
    return { failure: "NoPods", message: describeLastPods(node, entry) };
  }
  if (nodes.some((each) => each !== node)) return undefined;
  const message =
    leader === undefined
      ? describeLastNode(node, false)
      : "No valid resource shows that another node can take over. Run 'kubectl herald doctor'.";
  return { failure: "NoAdvertisement", message };
}

function describeLastPods(node: string, { readyEndpoints }: ServiceEntry): string {
  const others = readyEndpoints.every((each) => each === node) ? "" : ", or on a node that is down";
  return (
    `All its ready pods are on ${node}${others}. ` +
    "After the drain, the address is unreachable until a new pod is ready on another node."
  );
}

function describeLastNode(node: string, isLeader: boolean): string {
  return isLeader
    ? `No other node can take over, so the address is unreachable as soon as ${node} stops.`
    : `Only ${node} announces it over BGP, so the address is unreachable when the session ends.`;
}
