/** A non-blocking TCP probe, which only finds out whether a host responds. */

import { connectionState, connectIp, openIpDescriptor, setResetOnClose } from "../libc-inet.ts";
import { close, closeOnError } from "../libc.ts";
import type { IpEndpoint } from "../sockets/socket-address.ts";

/** One attempt to open a TCP connection. No data is sent. */
export interface TcpProbe {
  /** The file descriptor to wait for. It's writable when the host has responded. */
  readonly fd: number;
  /**
   * Whether the attempt is still pending, or the host has accepted the connection.
   *
   * @throws SysError ECONNREFUSED, which proves that the host is up; EHOSTUNREACH, ETIMEDOUT
   */
  connected(): "pending" | "connected";
  /** Ends the connection with a reset, so that neither kernel keeps any state. Call this once. */
  abort(): void;
}

/**
 * Starts a TCP connection to the endpoint, without waiting for the result.
 *
 * @throws SysError ENETUNREACH, EADDRNOTAVAIL, EMFILE, or ECONNREFUSED from this host
 */
export function connectTcp(to: IpEndpoint): TcpProbe {
  const fd = openIpDescriptor(to.address, "tcp");
  closeOnError(fd, () => connectIp(fd, to));
  return {
    fd,
    connected: () => connectionState(fd),
    abort() {
      setResetOnClose(fd);
      close(fd);
    },
  };
}
