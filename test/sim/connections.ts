/**
 * The open connections of the clients. The router and the client each keep one to every VIP, and
 * send to the MAC address in their ARP cache all the time. A connection exists only in the
 * connection tracking of the node that has forwarded its first packet. So it's cut when a packet
 * reaches another node that forwards it, or when its node reboots. A lost packet only delays it.
 */

import type { Instant } from "../../speaker/state-machine/machine.ts";
import type { ClusterState } from "./cluster-state.ts";
import type { NodeId, SimEvent } from "./events.ts";
import type { Moment } from "./history.ts";
import { interfaceTo } from "./interfaces.ts";
import type { HostId } from "./links.ts";

interface Connection {
  /** Undefined from the reboot of its node until the client has opened the next connection. */
  node: NodeId | undefined;
  readonly openedAt: Instant;
  readonly isFirst: boolean;
}

/** Follows the clients' connections, and opens a new one for each that is cut. */
export class Connections {
  /** Number of connections that were cut. */
  cuts = 0;
  readonly #cluster: ClusterState;
  readonly #report: (event: SimEvent) => void;
  /** The connections by client and VIP, such as "4 192.0.2.1". */
  readonly #open = new Map<string, Connection>();
  /** The state of the cluster when `sendAll` last sent. */
  #moment: Moment | undefined;

  constructor(cluster: ClusterState, report: (event: SimEvent) => void) {
    this.#cluster = cluster;
    this.#report = report;
  }

  /** Sends a packet on every connection, if the cluster has changed since the last call. */
  sendAll(): void {
    const cluster = this.#cluster;
    const moment = cluster.history.observe(cluster);
    if (moment === this.#moment) return;
    this.#moment = moment;
    for (const { address } of cluster.rows()) {
      for (const client of moment.clients) this.send(client, address);
    }
  }

  /** Sends a packet on the client's connection to the VIP. */
  send(client: HostId, address: string): void {
    const { network, nodes, now } = this.#cluster;
    const mac = network.cachedMac(client, address);
    const to = mac === undefined ? undefined : nodes[network.arp.hostOf(mac)];
    const key = `${client} ${address}`;
    const before = this.#open.get(key);
    if (to === undefined || to.id === before?.node) return;
    const isDelivered =
      network.isAttached(to.id, interfaceTo(address)) && !network.links.isBlocked(client, to.id);
    if (!isDelivered || !to.forwards || this.#cluster.row(address) === undefined) return;
    this.#open.set(key, { node: to.id, openedAt: now, isFirst: before === undefined });
    if (before?.node === undefined) return;
    this.cuts += 1;
    const { node: from, openedAt, isFirst } = before;
    this.#report({ kind: "cut", at: now, address, client, from, to: to.id, openedAt, isFirst });
  }

  /** Cuts the connections through a node that has lost its power. */
  rebooted(node: NodeId): void {
    for (const connection of this.#open.values()) {
      if (connection.node !== node) continue;
      connection.node = undefined;
      this.cuts += 1;
    }
  }
}
