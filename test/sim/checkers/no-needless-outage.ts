/** The checker for the second promise of docs/contributing/leadership.md. */

import type { AddressRow } from "../../../lib/placement/address-table.ts";
import type { Instant } from "../../../speaker/state-machine/machine.ts";
import type { Checker, ClusterState } from "../cluster-state.ts";
import { macOf, nodeName } from "../events.ts";
import type { Moment, NodeFacts } from "../history.ts";
import { FIRST_INTERFACE, interfaceTo } from "../interfaces.ts";
import type { HostId } from "../links.ts";
import { EXCEPTIONS } from "./exceptions.ts";
import { STATED_MS } from "./stated-times.ts";

/**
 * Checks that a client is served within the stated time after the last change of the nodes, the
 * network, or the VIP, if an eligible node could serve it.
 *
 * The router never forgets the last gratuitous ARP. The other client is new each time: it sends an
 * ARP request, and may take any reply.
 */
export class NoNeedlessOutageChecker implements Checker {
  readonly invariant = "no needless outage";
  /** Number of times that a client had to be served. */
  checks = 0;
  /** The last version of each row, and when it came. */
  readonly #rows = new Map<string, { readonly row: AddressRow; readonly at: Instant }>();
  /** When a client was first found unserved, by client and VIP. */
  readonly #unservedAt = new Map<string, Instant>();
  #moment: Moment | undefined;
  #irregularAt: Instant = 0;

  tick(cluster: ClusterState): void {
    const { history, now } = cluster;
    const moment = history.present;
    if (moment !== this.#moment) this.#noteRows(moment);
    if (!isRegular(cluster)) this.#irregularAt = now;
    for (const { row, at } of this.#rows.values()) {
      const changedAt = Math.max(at, moment.facts.changedAt);
      if (now - changedAt < STATED_MS.failover) continue;
      const before = history.at(changedAt - 1);
      const calmSince = Math.max(
        before.facts.changedAt,
        at < changedAt ? at : 0,
        this.#irregularAt,
      );
      const isSingle = changedAt - calmSince >= STATED_MS.service && !isDark(before, row.address);
      if (!isSingle && now - changedAt < STATED_MS.service) continue;
      for (const client of moment.clients) this.#check(cluster, row, client, changedAt);
    }
  }

  #noteRows(moment: Moment): void {
    this.#moment = moment;
    for (const address of this.#rows.keys()) {
      if (moment.row(address) === undefined) this.#rows.delete(address);
    }
    for (const row of moment.facts.rows) {
      if (this.#rows.get(row.address)?.row === row) continue;
      this.#rows.set(row.address, { row, at: moment.facts.at });
    }
  }

  #check(cluster: ClusterState, { address }: AddressRow, client: HostId, changedAt: Instant): void {
    const { history, now } = cluster;
    const moment = history.present;
    const key = `${client} ${address}`;
    const problem = whyUnserved(cluster, moment, address, client);
    this.checks += 1;
    const couldLead = ({ id, isWatching }: NodeFacts): boolean =>
      moment.couldLead(id, client, address) && (isWatching || cluster.api.knows(id, address));
    if (problem === undefined || !moment.nodes.some(couldLead)) {
      this.#unservedAt.delete(key);
      return;
    }
    // Each candidate that doesn't act makes the next one wait. A speaker that has never started
    // does so only for a VIP that has never been announced.
    const isNew = cluster.network.cachedMac(cluster.gateway, address) === undefined;
    const idle = moment.nodes.filter(({ id, isStarting, isHung }) => {
      if (moment.speakerWorks(id)) return !cluster.api.knows(id, address);
      const hasEverStarted = history.lasted(0, 0, (each) => each.node(id).hasSpeaker);
      return isStarting || isHung || (isNew && !hasEverStarted);
    });
    if (idle.length > 0 && now - changedAt < STATED_MS.service + idle.length * STATED_MS.skew) {
      return;
    }
    const since = Math.max(this.#unservedAt.get(key) ?? now, changedAt);
    this.#unservedAt.set(key, since);
    const outage = { cluster, moment, address, client, ms: now - since };
    if (EXCEPTIONS.some(({ allowsOutage }) => allowsOutage?.(outage) === true)) return;
    cluster.fail(this.invariant, `${address}: ${problem}`);
  }
}

/** Whether the VIP exists, and the network lets no node serve it. */
function isDark(moment: Moment, address: string): boolean {
  const isAttached = ({ id }: NodeFacts): boolean =>
    moment.clients.some((client) => moment.isBetween(id, client, address));
  return moment.row(address) !== undefined && !moment.nodes.some(isAttached);
}

/**
 * Whether nothing stands in the way of a failover in the usual time: each node either works or is
 * plainly down, and the network is fast, and treats ARP in the usual way.
 */
function isRegular({ history, network, nodes, isSilent }: ClusterState): boolean {
  const moment = history.present;
  const up = moment.nodes.filter(({ id, isAwake }) => {
    return isAwake && moment.linkTo(id, nodes[id]?.address ?? "")?.carrier === true;
  });
  const works = ({ id, forwards, isPaused, isSlow, isWatching, stopReason }: NodeFacts): boolean =>
    moment.speakerWorks(id) &&
    forwards &&
    !isPaused &&
    isWatching &&
    stopReason === undefined &&
    !isSlow &&
    up.every((other) => moment.exchangeMessages(id, other.id)) &&
    moment.clients.every((client) => moment.areLinked(id, client, FIRST_INTERFACE));
  return network.arp.isPlain && (up.length > 1 || !isSilent) && up.every(works);
}

/** Says why the router or a new client isn't served at the VIP. Undefined if both are. */
export function whyUnreachable(cluster: ClusterState, { address }: AddressRow): string | undefined {
  const moment = cluster.history.observe(cluster);
  return moment.clients
    .map((client) => whyUnserved(cluster, moment, address, client))
    .find(Boolean);
}

function whyUnserved(
  cluster: ClusterState,
  moment: Moment,
  address: string,
  client: HostId,
): string | undefined {
  const { network, gateway } = cluster;
  const cached = client === gateway ? network.cachedMac(client, address) : undefined;
  const macs = cached === undefined ? repliesTo(cluster, client, address) : [cached];
  // If the speaker that would answer is paused, the ARP request waits in its socket and is answered
  // after the pause. So the missing reply doesn't count as a failure.
  const isWaiting = (): boolean =>
    cluster.nodes.some(({ isStalled, ledVips, elector }) => {
      const isProxy = elector?.proxyMac(address, interfaceTo(address)) !== undefined;
      return isStalled && (ledVips.has(address) || isProxy);
    });
  if (macs.length === 0 && !isWaiting()) return "nobody answers ARP";
  const serves = (host: HostId): boolean =>
    host < gateway && moment.canServe(host, client, address) && isCandidate(moment, host, address);
  const wrong = macs.map((mac) => network.arp.hostOf(mac)).find((host) => !serves(host));
  if (wrong === undefined) return undefined;
  const who = cached === undefined ? "a new client" : "the router";
  return `${who} sends to ${nodeName(wrong)}, which can't serve it`;
}

function isCandidate(moment: Moment, host: HostId, address: string): boolean {
  const name = nodeName(host);
  return moment.row(address)?.candidates.some(({ node }) => node === name) === true;
}

/** The MAC addresses in the replies that the client would get to an ARP request for the VIP. */
function repliesTo({ nodes, network }: ClusterState, client: HostId, address: string): string[] {
  const suppressed = network.arp.replyOfSwitch(address);
  if (suppressed !== undefined) return [suppressed];
  return nodes.flatMap(({ id, answerFor }) => {
    const named = network.links.isBlocked(client, id) ? undefined : answerFor(address);
    if (named === undefined || network.links.isBlocked(id, client)) return [];
    return network.arp.visibleMac(id, macOf(named)) ?? [];
  });
}
