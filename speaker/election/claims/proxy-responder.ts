/**
 * Answers for a node that has no speaker. Its kernel forwards, but no process there answers ARP and
 * NDP. The first live speaker on its network does, whether or not it may announce the address
 * itself. "First" is by the ring of observers, after the absent node: so it is the one that notices
 * soonest. Two speakers that both think they are the first give the same answer.
 */
import { observersOf } from "../failure-detector/observers.ts";
import type { PeerInterface } from "./claims-protocol.ts";
import type { GroupTable } from "./group-table.ts";
import type { LocalStatus } from "./local-status.ts";
import { neighborOf, stationsFor } from "./networks.ts";
import type { PeerLists } from "./peer-lists.ts";

export interface ProxyResponderOptions {
  readonly node: string;
  readonly peers: PeerLists;
  readonly table: GroupTable;
  readonly status: LocalStatus;
}

export class ProxyResponder {
  readonly #options: ProxyResponderOptions;

  constructor(options: ProxyResponderOptions) {
    this.#options = options;
  }

  /**
   * The MAC address to give to a host that asks for the address on that interface. Undefined if
   * another speaker answers, or none should.
   */
  answerFor(address: string, interfaceIndex: number): string | undefined {
    const { peers, table, status } = this.#options;
    const group = table.groupOf(address);
    const row = group?.rows.get(address);
    const leader = peers.get(group?.leader ?? group?.lostLeader ?? "");
    if (
      row === undefined ||
      leader?.list === undefined ||
      leader.state === "dead" ||
      leader.isServing ||
      !status.settled
    ) {
      return undefined;
    }
    const name = table.usable.find(({ index }) => index === interfaceIndex)?.name;
    const own = table.stations.find((station) => station.name === name);
    const absent =
      own === undefined
        ? undefined
        : neighborOf(own, stationsFor(leader.list.facts.stations, row).stations);
    return absent !== undefined && this.#isFirst(leader.node, absent) ? absent.mac : undefined;
  }

  /**
   * This node is the first one after the absent node whose speaker runs, and that is in its
   * network.
   */
  #isFirst(node: string, absent: PeerInterface): boolean {
    const { node: self, peers, table } = this.#options;
    const isLive = (name: string): boolean => {
      const peer = peers.get(name);
      const stations =
        name === self
          ? table.stations
          : peer?.isServing === true
            ? (peer.list?.facts.stations ?? [])
            : [];
      return neighborOf(absent, stations) !== undefined;
    };
    return observersOf(node, peers.ring, isLive)[0] === self;
  }
}
