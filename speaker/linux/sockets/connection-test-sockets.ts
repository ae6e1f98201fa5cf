/**
 * The packet sockets of a connection test, in which a speaker sends TCP SYNs to a VIP as raw
 * frames, to find out whether its Service is reachable.
 */
import { close } from "node:fs";
import type { IpAddress } from "../../../lib/net/ip-address.ts";
import {
  ALL_INTERFACES,
  openNeighborReplySocket,
  openReplySocket,
  openSendSocket,
  type PacketSocket,
} from "./packet-socket.ts";

/**
 * Opens the sockets that resolve the target, send to it, and receive its replies. A reply can
 * arrive on another interface than the one that the test uses, so the last socket listens on all.
 * That isn't enough for Cilium's direct server return (DSR): a SYN for a pod on this node comes
 * back with this node's own source address, and the kernel drops it. Needs CAP_NET_RAW.
 *
 * @throws SysError as `openArpSocket`
 */
export function openConnectionTestSockets(
  interfaceIndex: number,
  target: IpAddress,
): [neighbors: PacketSocket, tcp: PacketSocket, replies: PacketSocket] {
  using opened = new DisposableStack();
  const keep = (socket: PacketSocket): PacketSocket =>
    opened.adopt(closingInBackground(socket), (kept) => kept.close());
  const neighbors = keep(openNeighborReplySocket(interfaceIndex, target.family));
  const tcp = keep(openSendSocket(interfaceIndex, target.family));
  const replies = keep(openReplySocket(ALL_INTERFACES, target));
  opened.move();
  return [neighbors, tcp, replies];
}

/**
 * Wraps a socket so that another thread closes it. To close a packet socket, the kernel waits for
 * an RCU grace period of 10 to 30 ms. With several tests per second, these waits would block the
 * event loop half of the time. Don't use the socket after `close`.
 */
function closingInBackground(socket: PacketSocket): PacketSocket {
  let isOpen = true;
  return {
    ...socket,
    close() {
      if (isOpen) close(socket.fd);
      isOpen = false;
    },
  };
}
