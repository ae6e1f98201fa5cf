/** The content of a BGPSessionState (crds/bgpsessionstate.yaml). */
import { type BgpPeer, describePeer, familiesOf } from "../../../lib/config/bgp/bgp-peer.ts";
import { formatIpAddress } from "../../../lib/net/ip-address.ts";
import type { SessionReason } from "../../../lib/status/session-reason.ts";
import { ROUTER_ID_ADVICE } from "../../bgp/notification-message.ts";
import type { BfdStatus } from "./bfd-peers.ts";
import type { PeerStatus } from "./bgp-sessions.ts";
import type { PeerPassword } from "./peer-passwords.ts";

/** What this node knows about one of its peers. */
export interface SessionFacts {
  readonly peer: BgpPeer;
  readonly password: PeerPassword;
  /** The status of the session. Undefined if there is none, because the password isn't known. */
  readonly status: PeerStatus | undefined;
  /** The Node's InternalIPs. */
  readonly nodeAddresses: readonly string[];
}

/**
 * A message for the user that says why the session is down or omits routes. Undefined if there is
 * no such problem.
 */
export function problemOf(facts: SessionFacts): string | undefined {
  const { password, status } = facts;
  if (password.problem !== undefined && password.isLoading !== true) return password.problem;
  if (status?.problem === undefined || !hasUnexpectedSource(facts)) return status?.problem;
  if (status.problem.includes(ROUTER_ID_ADVICE)) return status.problem;
  return (
    `${status.problem} This node connects from ${status.sourceAddress}, which isn't its ` +
    "InternalIP. If the router expects another address, set sourceAddress in the BGPPeer."
  );
}

/**
 * Whether a session is down while its source address isn't an InternalIP of the node. The kernel
 * can choose a floating address, which the router doesn't have as a neighbor.
 */
function hasUnexpectedSource({ peer, status, nodeAddresses }: SessionFacts): boolean {
  if (peer.sourceAddress !== undefined || peer.endpoint.kind === "interface") return false;
  if (status?.sourceAddress === undefined || status.state === "Established") return false;
  return nodeAddresses.length > 0 && !nodeAddresses.includes(status.sourceAddress);
}

/**
 * Builds the `status` of a BGPSessionState, without `node`, `since`, and `bgpStatus`. It's sent as
 * a merge patch, in which null deletes a field.
 */
export function sessionState(facts: SessionFacts, bfd: BfdStatus): object {
  const { peer, status } = facts;
  return {
    bgpPeer: peer.name,
    peer: describePeer(peer),
    vrf: peer.vrf ?? "",
    sourceAddress: status?.sourceAddress ?? null,
    bfdStatus: bfd.state,
    addressFamilies: (status?.families ?? familiesOf(peer)).map((family) => {
      const nextHop = status?.nextHops[family];
      return nextHop === undefined ? { family } : { family, nextHop: formatIpAddress(nextHop) };
    }),
    holdTimeSeconds: status?.holdTimeSeconds ?? null,
    restartTimeSeconds: status?.restartSeconds ?? null,
    prefixesSent: status?.prefixesSent ?? 0,
    reason: reasonOf(facts) ?? null,
    // A problem of BFD can be why the router refuses the session.
    lastError: [problemOf(facts), bfd.problem].filter((each) => each !== undefined).join(" "),
  };
}

function reasonOf({ password, status }: SessionFacts): SessionReason | undefined {
  const isLoading = password.problem !== undefined && password.isLoading === true;
  return isLoading ? "LoadingSecret" : status?.reason;
}
