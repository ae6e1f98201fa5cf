/** The fake of `multicast-groups.ts`: tests read the memberships, and set the interfaces. */

import { formatIpAddress } from "../../../lib/net/ip-address.ts";
import { SysError } from "../sys-error.ts";
import type { GroupMembership, MulticastGroups } from "./multicast-groups.ts";

/** Multicast group memberships that exist only in memory. */
export class FakeMulticastGroups implements MulticastGroups {
  readonly #members = new Set<string>();
  readonly #interfaces: Set<number>;
  #open = true;
  /** The number of successful calls of `join`, including those for groups that were left since. */
  joins = 0;

  /** @param interfaces indexes of the interfaces with IPv6 */
  constructor(interfaces: readonly number[]) {
    this.#interfaces = new Set(interfaces);
  }

  /** Adds the interface, or removes it with its memberships. */
  setInterface(interfaceIndex: number, exists: boolean): void {
    if (exists) {
      this.#interfaces.add(interfaceIndex);
      return;
    }
    this.#interfaces.delete(interfaceIndex);
    for (const key of this.#members) {
      if (key.startsWith(`${interfaceIndex} `)) this.#members.delete(key);
    }
  }

  /** The memberships, sorted, each as an interface index and a group: "2 ff02::1:ff00:80". */
  members(): string[] {
    return [...this.#members].toSorted();
  }

  join(membership: GroupMembership): void {
    this.#mustBeOpen();
    if (!this.#interfaces.has(membership.interfaceIndex)) {
      throw new SysError({ code: "ENODEV", syscall: "setsockopt" });
    }
    this.joins += 1;
    this.#members.add(keyOf(membership));
  }

  leave(membership: GroupMembership): void {
    this.#mustBeOpen();
    this.#members.delete(keyOf(membership));
  }

  close(): void {
    this.#open = false;
    this.#members.clear();
  }

  #mustBeOpen(): void {
    if (!this.#open) throw new SysError({ code: "EBADF", syscall: "setsockopt" });
  }
}

function keyOf({ interfaceIndex, group }: GroupMembership): string {
  return `${interfaceIndex} ${formatIpAddress(group)}`;
}
