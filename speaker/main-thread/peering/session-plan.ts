/** The plan of a BGP session: where it connects to, its settings, and its routes. */
import { hash } from "node:crypto";
import { type BgpPeer, familiesOf } from "../../../lib/config/bgp/bgp-peer.ts";
import { restartTimesOf, type RestartTimes } from "../../../lib/config/bgp/restart-time.ts";
import { formatIpAddress, type IpAddress } from "../../../lib/net/ip-address.ts";
import type { Routes } from "../../../lib/placement/route.ts";
import type { SessionSettings } from "../../bgp/settings.ts";
import { type Profile, RESTART_TIMEOUT_MS } from "../../election/timing.ts";
import type { SessionPlan } from "./bgp-sessions.ts";

type Identifiers = Pick<SessionSettings, "identifier" | "spareIdentifier">;

/** 1.0.0.0 to 126.255.255.255. Routers without RFC 6286 accept only a unicast address as an ID. */
const SPARE_IDENTIFIERS = { first: 2 ** 24, count: 126 * 2 ** 24 } as const;

/** Plans the sessions of one node. */
export class SessionPlanner {
  readonly #node: string;
  readonly #internalIps: () => readonly IpAddress[];
  readonly #defaultRestart: RestartTimes;
  /** Which of a peer's restart times the sessions have. */
  #restart: keyof RestartTimes = "crashSeconds";
  /** The default router ID. It's chosen once, because a change would reset all sessions. */
  #identifier: number | undefined;

  constructor(node: string, profile: Profile, internalIps: () => readonly IpAddress[]) {
    this.#node = node;
    this.#internalIps = internalIps;
    this.#defaultRestart = {
      crashSeconds: profile.suspicionTimeoutMs / 1000,
      plannedSeconds: RESTART_TIMEOUT_MS / 1000,
    };
  }

  /** Gives all further plans the restart time of a planned stop. */
  planRestart(): void {
    this.#restart = "plannedSeconds";
  }

  /** The plan of the session with this peer. */
  planOf(peer: BgpPeer, password: string | undefined, routes: Routes): SessionPlan {
    return {
      target: {
        ...targetOf(peer, password),
        nodeAddresses: () => this.#internalIps().map(formatIpAddress),
      },
      settings: {
        ...settingsOf(peer),
        ...this.#identifiersOf(peer),
        restartSeconds: restartTimesOf(peer, this.#defaultRestart)?.[this.#restart],
      },
      routes,
    };
  }

  /**
   * The router ID of a session, and its spare. Unless the BGPPeer sets one, they are the same for
   * all sessions of a node, and different on every node.
   */
  #identifiersOf({ routerId }: BgpPeer): Identifiers {
    if (routerId !== undefined) return { identifier: Number(routerId.value) };
    const digest = hash("sha256", this.#node, "buffer").readUInt32BE();
    const address = this.#internalIps().find(({ family }) => family === "IPv4");
    this.#identifier ??= address === undefined ? digest : Number(address.value);
    const { first, count } = SPARE_IDENTIFIERS;
    return { identifier: this.#identifier, spareIdentifier: first + (digest % count) };
  }
}

function targetOf(
  { endpoint, port, sourceAddress, vrf }: BgpPeer,
  password: string | undefined,
): SessionPlan["target"] {
  return {
    address: endpoint.kind === "address" ? formatIpAddress(endpoint.address) : undefined,
    port,
    sourceAddress: sourceAddress === undefined ? undefined : formatIpAddress(sourceAddress),
    device: endpoint.kind === "address" ? vrf : endpoint.name,
    password,
  };
}

function settingsOf(peer: BgpPeer): Omit<SessionSettings, keyof Identifiers | "restartSeconds"> {
  return {
    asn: peer.localAsn ?? peer.myAsn,
    peerAsn: peer.peerAsn,
    holdTimeSeconds: peer.holdTimeSeconds,
    keepaliveTimeSeconds: peer.keepaliveTimeSeconds,
    connectTimeSeconds: peer.connectTimeSeconds,
    families: familiesOf(peer),
  };
}
