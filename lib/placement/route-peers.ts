/** Which BGPPeers get a route, by the configuration alone. */
import { type BgpPeer, familiesOf } from "../config/bgp/bgp-peer.ts";
import type { IpFamily } from "../net/ip-address.ts";

/** A BGPAdvertisement, or a route of one. An empty list of names means every peer. */
interface ForPeers {
  readonly peers: readonly string[];
}

/** Whether the advertisement is for the BGPPeer with this name, in whichever IP family. */
export function isAddressedTo(peer: string, { peers }: ForPeers): boolean {
  return peers.length === 0 || peers.includes(peer);
}

/** Whether the peer gets the advertisement's routes of this family, once it has a session. */
export function reaches(peer: BgpPeer, advertisement: ForPeers, family: IpFamily): boolean {
  return isAddressedTo(peer.name, advertisement) && familiesOf(peer).includes(family);
}
