/**
 * The true state of a simulated cluster over time: of its nodes, its network, and its address
 * table. The checkers judge from this, and never from what a speaker believes.
 */

import { isIpv6 } from "../../lib/net/ip-address.ts";
import type { AddressRow } from "../../lib/placement/address-table.ts";
import type { Link } from "../../speaker/layer2/network-interface.ts";
import type { Instant } from "../../speaker/state-machine/machine.ts";
import type { ApiServer } from "./api-server.ts";
import { STATED_MS } from "./checkers/stated-times.ts";
import { type NodeId, nodeName } from "./events.ts";
import { FIRST_INTERFACE, interfaceTo, SECOND } from "./interfaces.ts";
import { GOOD_LINKS, type HostId, type Links } from "./links.ts";
import type { Network } from "./network.ts";
import type { SimNode } from "./node.ts";

/** A speaker that is paused for longer than this doesn't work. An overload pauses it for less. */
const HUNG_AFTER_MS = 500;

/** The state of one node. */
export interface NodeFacts extends Pick<SimNode, "id" | "forwards" | "stopReason" | "key"> {
  readonly links: readonly Link[];
  readonly isOn: boolean;
  /** The kernel runs. */
  readonly isAwake: boolean;
  /** The node has a speaker that can lead VIPs, or has had the time to start. It may be paused. */
  readonly hasSpeaker: boolean;
  readonly isStarting: boolean;
  /** The node has had no speaker for as long as a restart may take. */
  readonly isAbandoned: boolean;
  readonly isHung: boolean;
  readonly hasIp: boolean;
  /** A firewall keeps the speaker from exchanging messages. */
  readonly isFirewalled: boolean;
  readonly isOnFirstNetwork: boolean;
  readonly isOnSecondNetwork: boolean;
  readonly isWatching: boolean;
  /** The speaker, its watch, its kube-proxy, or the network is slower than usual. */
  readonly isSlow: boolean;
  readonly isLossy: boolean;
  readonly isPaused: boolean;
  readonly isReady: boolean;
  readonly hasStaleRules: boolean;
}

/** The facts that can change all the time, and whose changes never excuse an outage. */
const MINOR_FACTS: ReadonlySet<string> = new Set(["isPaused", "isReady", "hasStaleRules"]);

/** A time in which a condition was true without a break. */
export interface Span {
  readonly from: Instant;
  readonly to: Instant;
}

/** The parts of a cluster that have its state. */
interface Observed {
  readonly now: Instant;
  readonly nodes: readonly SimNode[];
  readonly network: Network;
  readonly api: ApiServer;
}

interface Facts {
  readonly at: Instant;
  readonly nodes: readonly NodeFacts[];
  readonly links: Pick<Links, "isBlocked">;
  readonly rows: readonly AddressRow[];
  /** How many hosts answer for addresses without Herald. */
  readonly foreignIps: number;
  /** When a node or the network last changed, apart from `MINOR_FACTS`. */
  readonly changedAt: Instant;
}

/** The state of the cluster from one change until the next. */
export class Moment {
  readonly facts: Facts;
  readonly nodes: readonly NodeFacts[];
  /** The router and the client. */
  readonly clients: readonly HostId[];
  #rows: ReadonlyMap<string, AddressRow> | undefined;

  constructor(facts: Facts) {
    this.facts = facts;
    this.nodes = facts.nodes;
    this.clients = [facts.nodes.length, facts.nodes.length + 1];
  }

  node(id: NodeId): NodeFacts {
    const node = this.nodes[id];
    if (node === undefined) throw new Error(`no node ${id}`);
    return node;
  }

  row(address: string): AddressRow | undefined {
    this.#rows ??= new Map(this.facts.rows.map((row) => [row.address, row]));
    return this.#rows.get(address);
  }

  /** Whether the host's port in one of the two networks forwards frames. */
  isAttached(host: HostId, network: number): boolean {
    const node = this.nodes[host];
    if (node === undefined) return true;
    return network === FIRST_INTERFACE ? node.isOnFirstNetwork : node.isOnSecondNetwork;
  }

  /** Whether frames get through between two hosts, in both directions. */
  areLinked(a: HostId, b: HostId, network: number = FIRST_INTERFACE): boolean {
    const { links } = this.facts;
    const isBlocked = links.isBlocked(a, b) || links.isBlocked(b, a);
    return !isBlocked && this.isAttached(a, network) && this.isAttached(b, network);
  }

  /** Whether any frame of another host can reach the node in the first network. */
  receives(id: NodeId): boolean {
    const senders = [...this.clients, ...this.nodes.keys()];
    const reaches = (host: HostId): boolean =>
      host !== id &&
      this.isAttached(host, FIRST_INTERFACE) &&
      !this.facts.links.isBlocked(host, id);
    return this.isAttached(id, FIRST_INTERFACE) && senders.some(reaches);
  }

  /** Whether IP packets get through between two nodes, in both directions. */
  exchangePackets(a: NodeId, b: NodeId): boolean {
    return this.node(a).hasIp && this.node(b).hasIp && this.areLinked(a, b);
  }

  /** Whether the speakers' messages get through between two nodes, in both directions. */
  exchangeMessages(a: NodeId, b: NodeId): boolean {
    const [one, other] = [this.node(a), this.node(b)];
    const isOpen = !one.isFirewalled && !other.isFirewalled && one.key === other.key;
    return isOpen && this.exchangePackets(a, b);
  }

  /** Whether two nodes can exchange messages, directly or through the speaker of a third one. */
  canTalk(a: NodeId, b: NodeId): boolean {
    const isRelay = ({ id }: NodeFacts): boolean =>
      this.speakerWorks(id) && this.exchangeMessages(a, id) && this.exchangeMessages(id, b);
    return this.exchangeMessages(a, b) || this.nodes.some(isRelay);
  }

  /** Whether the node can talk to more than half of the speakers, itself included. */
  hasMajority(id: NodeId): boolean {
    const isReached = (other: NodeFacts): boolean =>
      other.id === id || (this.speakerWorks(other.id) && this.canTalk(id, other.id));
    return 2 * this.nodes.filter(isReached).length > this.nodes.length;
  }

  speakerWorks(id: NodeId): boolean {
    const { hasSpeaker, isAwake, isHung } = this.node(id);
    return hasSpeaker && isAwake && !isHung;
  }

  /** Whether the network lets the node serve the client. It must reach the pods, too. */
  isBetween(id: NodeId, client: HostId, address: string): boolean {
    const { hasIp, isOnFirstNetwork } = this.node(id);
    const own = this.linkTo(id, address)?.addresses ?? [];
    if (isIpv6(address) && !own.some((each) => isIpv6(each.address))) return false;
    return hasIp && isOnFirstNetwork && this.areLinked(id, client, interfaceTo(address));
  }

  /** Whether the node would forward the client's packets for the VIP to a pod, and the replies. */
  canServe(id: NodeId, client: HostId, address: string): boolean {
    return this.node(id).forwards && this.isBetween(id, client, address);
  }

  /** The node's interface to the VIP's network. */
  linkTo(id: NodeId, address: string): Link | undefined {
    return this.node(id).links.find(({ index }) => index === interfaceTo(address));
  }

  /** Whether the configuration lets the node lead the VIP, and the node isn't shutting down. */
  isEligible(id: NodeId, address: string): boolean {
    const name = nodeName(id);
    const candidate = this.row(address)?.candidates.find(({ node }) => node === name);
    if (candidate === undefined || this.node(id).stopReason === "shutdown") return false;
    return candidate.interfaces?.includes(this.linkTo(id, address)?.name ?? "") !== false;
  }

  /** Whether the node could take the VIP now, and would then serve the client. */
  couldLead(id: NodeId, client: HostId, address: string): boolean {
    const works = this.speakerWorks(id) && this.canServe(id, client, address);
    return works && this.isEligible(id, address);
  }
}

/** All states that the cluster has had in a run. */
export class History {
  readonly #moments: Moment[] = [];
  #now: Instant = 0;

  /** The state at the last call of `observe`. */
  get present(): Moment {
    const last = this.#moments.at(-1);
    if (last === undefined) throw new Error("the cluster hasn't been observed yet");
    return last;
  }

  /** Records the present state, and returns it. It's the same object until something changes. */
  observe(cluster: Observed): Moment {
    const before = this.#moments.at(-1)?.facts;
    const [at, links, rows] = [cluster.now, cluster.network.links.snapshot(), cluster.api.rows()];
    this.#now = at;
    const nodes = cluster.nodes.map((node) => factsOf(node, cluster));
    const changed = nodes.flatMap((facts) => changesOf(before?.nodes[facts.id], facts));
    const foreignIps = cluster.network.arp.foreignIps.size;
    if (foreignIps !== before?.foreignIps) changed.push("foreignIps");
    if (changed.length > 0 || links !== before?.links || rows !== before.rows) {
      const isMinor = links === before?.links && changed.every((fact) => MINOR_FACTS.has(fact));
      const changedAt = isMinor ? before.changedAt : at;
      this.#moments.push(new Moment({ at, nodes, links, rows, foreignIps, changedAt }));
    }
    return this.present;
  }

  /** The state at an earlier time. */
  at(time: Instant): Moment {
    return (
      this.#moments.findLast(({ facts }) => facts.at <= time) ?? this.#moments[0] ?? this.present
    );
  }

  /** The whole spans in which the condition was true, unless they ended before `since`. */
  spans(since: Instant, condition: (moment: Moment) => boolean): Span[] {
    const spans: { from: Instant; to: Instant }[] = [];
    let to = this.#now;
    for (let index = this.#moments.length - 1; index >= 0; index--) {
      const moment = this.#moments[index] ?? this.present;
      const later = spans.at(-1);
      const continues = later?.from === to;
      if (to < since && !continues) break;
      if (condition(moment)) {
        if (continues) later.from = moment.facts.at;
        else spans.push({ from: moment.facts.at, to });
      }
      to = moment.facts.at;
    }
    return spans;
  }

  /** Whether the condition has been true for `ms` without a break, at some time after `since`. */
  lasted(ms: number, since: Instant, condition: (moment: Moment) => boolean): boolean {
    return this.spans(since, condition).some(({ from, to }) => to - from >= ms);
  }
}

function factsOf(node: SimNode, { network, api, now }: Observed): NodeFacts {
  const { id, state } = node;
  const isDue = node.hasProcess && now - api.listedAt(id) > STATED_MS.service;
  const hasSpeaker = node.isSettled || isDue;
  return {
    id,
    forwards: node.forwards,
    stopReason: node.stopReason,
    links: node.links,
    isOn: state !== "off",
    isAwake: state !== "off" && state !== "frozen",
    hasSpeaker,
    isStarting: node.hasProcess && !hasSpeaker,
    isAbandoned: !hasSpeaker && now - node.endedAt > STATED_MS.restart - HUNG_AFTER_MS,
    key: node.key,
    isHung: state === "paused" && now - node.since > HUNG_AFTER_MS,
    hasIp: network.hasIp(id),
    isFirewalled: network.isPortClosed || network.firewalled.has(id),
    isOnFirstNetwork: network.isAttached(id, FIRST_INTERFACE),
    isOnSecondNetwork: network.isAttached(id, SECOND.interface),
    isWatching: api.isWatching(id),
    isSlow: node.isSlow || api.isLate(id) || network.links.quality !== GOOD_LINKS,
    isLossy: network.links.quality.loss > 0,
    isPaused: state === "paused",
    isReady: api.isReady(id),
    hasStaleRules: api.hasStaleRules(id),
  };
}

/** The names of the facts that differ. */
function changesOf(before: NodeFacts | undefined, after: NodeFacts): string[] {
  const names = Object.keys(after) as (keyof NodeFacts)[];
  return names.filter((name) => before?.[name] !== after[name]);
}
