/**
 * Sends and receives datagrams. The fake for tests is `udp-socket-fake.ts`. `udp-socket.test.ts`
 * runs the same tests on both.
 */

import { familyOf } from "../../../lib/net/ip-address.ts";
import { bindIp, localEndpoint, openIpDescriptor, receiveFromIp, sendToIp } from "../libc-inet.ts";
import { close, closeOnError, setReceiveBuffer } from "../libc.ts";
import { SysError } from "../sys-error.ts";
import type { IpEndpoint, ReceivedDatagram } from "./socket-address.ts";

/** A bound, non-blocking UDP socket. */
export interface UdpSocket {
  /** The file descriptor to wait for. */
  readonly fd: number;
  /** The address and port to which the socket is bound. */
  readonly endpoint: IpEndpoint;
  /**
   * Copies the next datagram into `buffer`, truncated if it's too long. Undefined if none is
   * waiting.
   *
   * @throws SysError
   */
  receive(buffer: Uint8Array): ReceivedDatagram | undefined;
  /**
   * Sends one datagram without waiting.
   *
   * @throws SysError (EAGAIN, ENOBUFS, ENETUNREACH, EMSGSIZE, EAFNOSUPPORT, EINVAL for
   *   an invalid address)
   */
  send(bytes: Uint8Array, to: IpEndpoint): void;
  /** Closes the socket. Calling it again has no effect. */
  close(): void;
}

/**
 * Size of the receive buffer in the kernel. It has room for the probes of some hundred peers in
 * one second, while the thread or the machine is busy.
 */
const RECEIVE_BUFFER_BYTES = 1024 * 1024;
/** The size of a buffer that has room for any UDP payload. */
export const MAX_DATAGRAM_BYTES = 65_535;

/**
 * Opens a socket of the address's family. An IPv6 socket is for IPv6 only.
 *
 * @throws SysError EADDRINUSE, EADDRNOTAVAIL
 */
export function openUdpSocket(at: IpEndpoint): UdpSocket {
  const fd = openIpDescriptor(at.address, "udp");
  const endpoint = closeOnError(fd, () => {
    setReceiveBuffer(fd, RECEIVE_BUFFER_BYTES);
    bindIp(fd, at);
    return localEndpoint(fd);
  });
  let isOpen = true;
  const mustBeOpen = (syscall: string): void => {
    if (!isOpen) throw new SysError({ code: "EBADF", syscall });
  };
  return {
    fd,
    endpoint,
    receive(buffer) {
      mustBeOpen("recvfrom");
      return receiveFromIp(fd, buffer);
    },
    send(bytes, to) {
      mustBeOpen("sendto");
      if (familyOf(to.address) !== familyOf(at.address)) {
        throw new SysError({ code: "EAFNOSUPPORT", syscall: "sendto" });
      }
      sendToIp(fd, bytes, to);
    },
    close() {
      if (isOpen) close(fd);
      isOpen = false;
    },
  };
}
