/** The plan of a BGP session: where it connects to, its settings, and its routes. */
import { createHash } from "node:crypto";
import type { BgpPeer } from "../../../lib/config/bgp/bgp-peer.ts";
import { formatIpAddress, type IpAddress } from "../../../lib/net/ip-address.ts";
import type { Routes } from "../../../lib/placement/route.ts";
import type { SessionSettings } from "../../bgp/settings.ts";
import type { SessionPlan } from "./bgp-sessions.ts";
import { familiesOf } from "./session-state.ts";

/** Plans the sessions of one node. */
export class SessionPlanner {
  readonly #node: string;
  readonly #internalIps: () => readonly IpAddress[];
  /** The default router ID. It's chosen once, because a change would reset all sessions. */
  #identifier: number | undefined;

  constructor(node: string, internalIps: () => readonly IpAddress[]) {
    this.#node = node;
    this.#internalIps = internalIps;
  }

  /** The plan of the session with this peer. */
  planOf(peer: BgpPeer, password: string | undefined, routes: Routes): SessionPlan {
    return {
      target: {
        ...targetOf(peer, password),
        nodeAddresses: () => this.#internalIps().map(formatIpAddress),
      },
      settings: settingsOf(peer, this.#identifierOf(peer)),
      routes,
    };
  }

  /**
   * The router ID of a session. Unless the BGPPeer sets one, it's the same for all sessions of a
   * node, and different on every node.
   */
  #identifierOf({ routerId }: BgpPeer): number {
    if (routerId !== undefined) return Number(routerId.value);
    const address = this.#internalIps().find(({ family }) => family === "IPv4");
    this.#identifier ??=
      address === undefined
        ? createHash("sha256").update(this.#node).digest().readUInt32BE()
        : Number(address.value);
    return this.#identifier;
  }
}

function targetOf(
  { endpoint, port, sourceAddress, vrf, holdTimeSeconds }: BgpPeer,
  password: string | undefined,
): SessionPlan["target"] {
  return {
    address: endpoint.kind === "address" ? formatIpAddress(endpoint.address) : undefined,
    port,
    sourceAddress: sourceAddress === undefined ? undefined : formatIpAddress(sourceAddress),
    device: endpoint.kind === "address" ? vrf : endpoint.name,
    password,
    // This limit must be longer than the hold time, so that the hold timer expires first.
    sendHoldTimeMs: 2 * holdTimeSeconds * 1000,
  };
}

function settingsOf(peer: BgpPeer, identifier: number): SessionSettings {
  return {
    asn: peer.localAsn ?? peer.myAsn,
    peerAsn: peer.peerAsn,
    identifier,
    holdTimeSeconds: peer.holdTimeSeconds,
    keepaliveTimeSeconds: peer.keepaliveTimeSeconds,
    connectTimeSeconds: peer.connectTimeSeconds,
    families: familiesOf(peer),
    gracefulRestart: peer.gracefulRestart,
  };
}
