/**
 * The proxy responder answers for a leader whose speaker is silent or restarts, with that leader's
 * MAC address. The leader's kernel still forwards traffic, so no connection closes.
 *
 * The proxy responder is the first live speaker in the leader's network, in the order of the
 * leader's observers. If two speakers both think that they are first, they give the same answer.
 */
import type { InterfaceNames } from "../../../lib/placement/interface-match.ts";
import type { MacAddress } from "../../wire/mac-address.ts";
import type { PeerInterface } from "../messages/message.ts";
import { interfaceInSameNetwork, selectInterfaces } from "./interfaces.ts";
import type { VipContext } from "./vip-context.ts";

/** An ARP request or neighbor solicitation for a VIP that another node leads. */
export interface Request {
  readonly address: string;
  /** The node that leads the VIP. */
  readonly leader: string;
  /** The interfaces that the user names for the leader. */
  readonly named: InterfaceNames;
  /** The interface of this node that has received the request. */
  readonly interfaceName: string | undefined;
}

/** The MAC address to answer with. Undefined if the leader or another speaker answers. */
export function proxyMacFor(
  { address, leader, named, interfaceName }: Request,
  context: VipContext,
): MacAddress | undefined {
  const { membership, own, peers } = context;
  if (membership.get(leader)?.state === "alive") return undefined;
  const receiver = own.info.interfaces.find(({ name }) => name === interfaceName);
  const all = peers.infoOf(leader)?.interfaces ?? [];
  const { interfaces } = selectInterfaces(all, address, named);
  const leadersInterface =
    receiver === undefined ? undefined : interfaceInSameNetwork(receiver, interfaces);
  return leadersInterface !== undefined && isFirst(leader, leadersInterface, context)
    ? leadersInterface.mac
    : undefined;
}

/** Whether this node is the first live speaker on the ring that is in the leader's network. */
function isFirst(leader: string, leadersInterface: PeerInterface, context: VipContext): boolean {
  const { membership, peers } = context;
  for (const node of membership.ring.after(leader)) {
    if (node === membership.node) return true;
    const isAlive = membership.get(node)?.state === "alive";
    if (isAlive && interfaceInSameNetwork(leadersInterface, peers.infoOf(node)?.interfaces ?? [])) {
      return false;
    }
  }
  return false;
}
