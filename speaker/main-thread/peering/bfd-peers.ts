/**
 * The main thread's side of BFD: tells the packet thread which routers to watch, and remembers the
 * states that the packet thread reports.
 */
import { isDeepStrictEqual } from "node:util";
import type { BfdProfile } from "../../../lib/config/bgp/bfd-profile.ts";
import type { BgpPeer } from "../../../lib/config/bgp/bgp-peer.ts";
import type { BfdPeer, BfdReport } from "../../bfd/bfd-peer.ts";
import type { RouterTarget } from "../../linux/sockets/router-connection.ts";

/** The state of BFD with one BGPPeer, as its BGPSessionState shows it. */
export interface BfdStatus {
  /** The state of the BFD session, or "N/A" if the BGPPeer has no BFD profile. */
  readonly state: BfdReport["state"] | "N/A";
  /** What doesn't work as configured. A sentence for the user. */
  readonly problem: string | undefined;
}

/** The connections of `BfdPeers` to the packet thread and to the BGP sessions. */
export interface BfdPeersOptions {
  /** Receives all routers that the packet thread should watch from now on. */
  readonly watch: (routers: readonly BfdPeer[]) => void;
  /** The two ends of this peer's BGP session, which BFD uses too. */
  readonly targetOf: (peer: string) => RouterTarget | undefined;
}

/** Maps this node's BGPPeers to BFD sessions, of which there is one for each router. */
export class BfdPeers {
  readonly #options: BfdPeersOptions;
  /** The router that BFD watches for each BGPPeer, by the BGPPeer's name. */
  #routers: ReadonlyMap<string, BfdPeer> = new Map();
  #sent: readonly BfdPeer[] = [];
  /** The packet thread's latest report about each router, by the router's address and VRF. */
  readonly #reports = new Map<string, BfdReport>();

  constructor(options: BfdPeersOptions) {
    this.#options = options;
  }

  /** Watches the routers of these peers from now on, if they have a profile. */
  replace(peers: readonly BgpPeer[], profiles: ReadonlyMap<string, BfdProfile>): void {
    const distinct = new Map<string, BfdPeer>();
    const routers = new Map<string, BfdPeer>();
    for (const peer of peers) {
      const profile = peer.bfdProfile === undefined ? undefined : profiles.get(peer.bfdProfile);
      const router = profile === undefined ? undefined : this.#router(peer, profile);
      if (router === undefined) continue;
      // A router has only one BFD session with this node. If several BGPPeers name the router, the
      // settings of the first one are used.
      const shared = distinct.get(keyOf(router)) ?? router;
      distinct.set(keyOf(router), shared);
      routers.set(peer.name, shared);
    }
    this.#routers = routers;
    for (const key of this.#reports.keys()) if (!distinct.has(key)) this.#reports.delete(key);
    const next = [...distinct.values()];
    if (isDeepStrictEqual(next, this.#sent)) return;
    this.#sent = next;
    this.#options.watch(next);
  }

  /** Whether BFD watches any router. */
  get isInUse(): boolean {
    return this.#sent.length > 0;
  }

  /** Records a report of the packet thread. Returns the names of the BGPPeers with its router. */
  recordReport(session: BfdReport): string[] {
    const names = [...this.#routers]
      .filter(([, router]) => keyOf(router) === keyOf(session))
      .map(([name]) => name);
    if (names.length > 0) this.#reports.set(keyOf(session), session);
    return names;
  }

  /** The state of BFD with a BGPPeer's router. It's "Down" until the packet thread reports. */
  status({ name, bfdProfile }: BgpPeer): BfdStatus {
    if (bfdProfile === undefined) return { state: "N/A", problem: undefined };
    const router = this.#routers.get(name);
    const report = router === undefined ? undefined : this.#reports.get(keyOf(router));
    const state = report?.state ?? "Down";
    const wantsEcho = state === "Up" && router?.profile.echoMode === true;
    const echo = wantsEcho ? describeMissingEcho(router.profile) : undefined;
    return { state, problem: report?.problem ?? echo };
  }

  #router(peer: BgpPeer, profile: BfdProfile): BfdPeer | undefined {
    const { name, endpoint, vrf } = peer;
    const { address, sourceAddress, device } = this.#options.targetOf(name) ?? {};
    if (address === undefined) return undefined;
    if (endpoint.kind === "interface") {
      return { address, sourceAddress: undefined, vrf, hops: "one", profile };
    }
    return { address, sourceAddress, vrf: device, hops: hopsTo(peer), profile };
  }
}

function hopsTo({ ebgpMultiHop, peerAsn, localAsn, myAsn }: BgpPeer): BfdPeer["hops"] {
  if (ebgpMultiHop) return "several";
  // Only iBGP sessions can cross routers without ebgpMultiHop.
  const isInternal = peerAsn === "internal" || peerAsn === (localAsn ?? myAsn);
  return isInternal ? "byNetwork" : "one";
}

function describeMissingEcho({ name }: BfdProfile): string {
  return (
    `BFD works, but without echo packets. Remove echoMode from BFDProfile ${name}, ` +
    "and choose the speed with receiveInterval and transmitInterval."
  );
}

function keyOf({ address, vrf = "" }: Pick<BfdPeer, "address" | "vrf">): string {
  return `${address} ${vrf}`;
}
