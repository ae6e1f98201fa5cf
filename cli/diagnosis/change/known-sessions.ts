/** What the BGP sessions of today say about the BGPPeers after a change. */

import { type BgpPeer, readBgpPeer } from "../../../lib/config/bgp/bgp-peer.ts";
import { configText, isSameConfig } from "../../../lib/config/config.ts";
import { FieldErrors } from "../../../lib/config/field-errors.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import type { CustomResource } from "../../../lib/kube/objects.ts";
import { fieldsOf, sessionStatus } from "../../../lib/status/parse-statuses.ts";

/**
 * Whether the settings that have to fit the router's are those of the former peer. A router that
 * has accepted one session then accepts the other from the same node.
 */
export function keepsTerms(peer: BgpPeer, former: BgpPeer): boolean {
  const { myAsn, localAsn = myAsn, peerAsn } = former;
  const relation = peerAsn === localAsn ? "internal" : "external";
  const allowsFormerAsn = typeof peerAsn === "number" && peer.peerAsn === relation;
  return termsOf(allowsFormerAsn ? { ...peer, peerAsn } : peer) === termsOf(former);
}

function termsOf(peer: BgpPeer): string {
  const { myAsn, localAsn = myAsn, peerAsn, endpoint, port, sourceAddress, password } = peer;
  const key = password?.kind === "secret" ? { secret: password.name } : password;
  const { vrf, ebgpMultiHop } = peer;
  return configText([localAsn, peerAsn, endpoint, port, sourceAddress, key, vrf, ebgpMultiHop]);
}

/**
 * The session states that still hold with these peers. An established session holds for a peer with
 * the same terms, even under another name. One that is down holds only for an unchanged peer,
 * because any change may be its repair. Peers are compared by their meaning, because only the
 * stored ones have the API server's defaults.
 */
export function knownSessions(
  { bgpPeers, bgpSessions }: Snapshot,
  changed: readonly CustomResource[],
): CustomResource[] {
  const sessions = Map.groupBy(bgpSessions, (each) => sessionStatus(each).bgpPeer);
  const stored = bgpPeers.flatMap(parse);
  return changed.flatMap(parse).flatMap((peer) => {
    const alike = stored.filter((each) => keepsTerms(peer, each));
    const own = alike.filter(({ name }) => name === peer.name);
    const isSame = (each: BgpPeer): boolean => isSameConfig(withoutNodes(each), withoutNodes(peer));
    // The peer's own sessions come first, because the first one of a node counts.
    return [...new Set([...own, ...alike])].flatMap((former) =>
      (sessions.get(former.name) ?? [])
        .filter((each) => sessionStatus(each).state === "Established" || isSame(former))
        .map((each) => ({ ...each, status: { ...fieldsOf(each.status), bgpPeer: peer.name } })),
    );
  });
}

function withoutNodes(peer: BgpPeer): BgpPeer {
  return { ...peer, name: "", nodeSelectors: [] };
}

function parse({ metadata: { name }, spec }: CustomResource): BgpPeer | [] {
  return readBgpPeer({ name, spec }, new FieldErrors({ kind: "BGPPeer", name })) ?? [];
}
