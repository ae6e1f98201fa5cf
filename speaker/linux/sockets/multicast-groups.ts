/**
 * Joins IPv6 multicast groups without receiving anything here. The interface then accepts frames
 * for the group, and MLD reports tell switches to forward them. The fake for tests is
 * `multicast-groups-fake.ts`. `multicast-groups.test.ts` runs the same tests on both.
 *
 * Every call needs the kernel's lock on its interfaces, which other programs can keep for a long
 * time. Don't make these calls from a thread that must not wait.
 */

import { formatIpAddress, type IpAddress, ipAddressToBytes } from "../../../lib/net/ip-address.ts";
import { changeIpv6Group, openIpDescriptor } from "../libc-inet.ts";
import { close } from "../libc.ts";
import { SysError } from "../sys-error.ts";

/** An IPv6 multicast group, and the interface on which to join it. */
export interface GroupMembership {
  readonly interfaceIndex: number;
  readonly group: IpAddress;
}

/** The IPv6 multicast groups that this process has joined. */
export interface MulticastGroups {
  /**
   * Joins the group. Has no effect if the group was joined already.
   *
   * @throws SysError ENODEV if the interface is missing or has no IPv6, ENOBUFS, EMFILE
   */
  join(membership: GroupMembership): void;
  /** Leaves the group. Has no effect if the group wasn't joined, or if the interface is gone. */
  leave(membership: GroupMembership): void;
  /** Leaves all groups and closes the sockets. Calling it again has no effect. */
  close(): void;
}

/**
 * The most groups that one socket joins. Further groups get another socket, because the kernel
 * limits the memory for a socket's memberships (net.core.optmem_max, 20 KiB on older kernels).
 */
export const MAX_GROUPS_PER_SOCKET = 256;

interface GroupSocket {
  readonly fd: number;
  count: number;
}

/** Creates an empty set of memberships. No socket is opened until the first group is joined. */
export function openMulticastGroups(): MulticastGroups {
  return new SocketGroups();
}

class SocketGroups implements MulticastGroups {
  readonly #joined = new Map<string, GroupSocket>();
  /** The open sockets. Each has at least one membership. */
  readonly #sockets = new Set<GroupSocket>();
  #open = true;

  join(membership: GroupMembership): void {
    this.#mustBeOpen();
    const key = keyOf(membership);
    if (this.#joined.has(key)) return;
    const { interfaceIndex, group } = membership;
    const socket = this.#socketWithRoom();
    try {
      changeIpv6Group(socket.fd, "join", { interfaceIndex, group: ipAddressToBytes(group) });
      socket.count += 1;
      this.#joined.set(key, socket);
    } finally {
      this.#closeIfEmpty(socket);
    }
  }

  leave(membership: GroupMembership): void {
    this.#mustBeOpen();
    const key = keyOf(membership);
    const socket = this.#joined.get(key);
    if (socket === undefined) return;
    this.#joined.delete(key);
    const { interfaceIndex, group } = membership;
    try {
      changeIpv6Group(socket.fd, "leave", { interfaceIndex, group: ipAddressToBytes(group) });
    } catch (error) {
      // The kernel removed the membership together with the interface, or never had it.
      if (!(error instanceof SysError) || !["ENODEV", "EADDRNOTAVAIL"].includes(error.code)) {
        throw error;
      }
    }
    socket.count -= 1;
    this.#closeIfEmpty(socket);
  }

  close(): void {
    if (!this.#open) return;
    this.#open = false;
    for (const { fd } of this.#sockets) close(fd);
    this.#sockets.clear();
    this.#joined.clear();
  }

  #socketWithRoom(): GroupSocket {
    for (const socket of this.#sockets) if (socket.count < MAX_GROUPS_PER_SOCKET) return socket;
    const socket = { fd: openIpDescriptor("::", "udp"), count: 0 };
    this.#sockets.add(socket);
    return socket;
  }

  #closeIfEmpty(socket: GroupSocket): void {
    if (socket.count > 0) return;
    this.#sockets.delete(socket);
    close(socket.fd);
  }

  #mustBeOpen(): void {
    if (!this.#open) throw new SysError({ code: "EBADF", syscall: "setsockopt" });
  }
}

function keyOf({ interfaceIndex, group }: GroupMembership): string {
  return `${interfaceIndex} ${formatIpAddress(group)}`;
}
