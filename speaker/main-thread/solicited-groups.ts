/**
 * Joins the solicited-node multicast groups of all IPv6 addresses in the address table, so that
 * interfaces and switches let neighbor solicitations through (RFC 4291 §2.7.1, RFC 4861 §7.2.1).
 * Every node does this, because any of them can suddenly have to answer: for itself, or for a node
 * without a speaker.
 *
 * The class follows the messages between the threads, but runs on the main thread. Joining waits
 * for a kernel lock that can be busy while interfaces change, and the packet thread must not wait.
 * Addresses with the same last 24 bits share a group.
 */

import {
  formatIpAddress,
  type IpAddress,
  isIpv6,
  parseIpAddress,
} from "../../lib/net/ip-address.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { FromPacketThread, ToPacketThread } from "../both-threads/thread-protocol.ts";
import type { NetworkInterface } from "../layer2/network-interface.ts";
import type { GroupMembership, MulticastGroups } from "../linux/sockets/multicast-groups.ts";
import { SysError } from "../linux/sys-error.ts";
import { solicitedNodeGroup } from "../wire/ipv6-multicast.ts";

/** The dependencies of `SolicitedGroups`. */
export interface SolicitedGroupsOptions {
  readonly clock: Pick<Clock, "after">;
  readonly log: Pick<Logger, "warn">;
  readonly groups: MulticastGroups;
}

/** The most groups that are joined or left in one batch, before other work can run. */
export const GROUPS_PER_BATCH = 64;
/**
 * The most multicast memberships of this node. A group counts once for each interface. Further
 * addresses are still announced, and answered if the network delivers the solicitations.
 */
export const MAX_MEMBERSHIPS = 32_768;
/**
 * The time until the speaker tries again to join the groups that it couldn't join. An IPv6 VIP can
 * be unreachable meanwhile. With less, a lasting failure keeps the main thread busy with joins.
 */
export const RETRY_AFTER_MS = 5_000;

interface Membership extends GroupMembership {
  /** Interface and group as text. */
  readonly key: string;
}

/** The solicited-node multicast group of an IPv6 VIP. */
interface NeededGroup {
  readonly group: IpAddress;
  /** The group as canonical text. */
  readonly text: string;
}

/** Keeps this node's interfaces in the solicited-node multicast groups of all IPv6 VIPs. */
export class SolicitedGroups {
  readonly #options: SolicitedGroupsOptions;
  /** The group of each IPv6 VIP in the address table, by VIP. */
  readonly #needed = new Map<string, NeededGroup>();
  /** The interfaces that carry IPv6. Only they can join a group. */
  #carrying: readonly NetworkInterface[] = [];
  readonly #joined = new Map<string, Membership>();
  readonly #toLeave: Membership[] = [];
  /** The groups that remain to be joined. Undefined after a change, until the next batch. */
  #toJoin: Membership[] | undefined;
  readonly #failed = new Set<string>();
  readonly #warnedOf = new Set<string>();
  #isPlanned = false;

  constructor(options: SolicitedGroupsOptions) {
    this.#options = options;
  }

  /** Tracks the address table and the interfaces. Pass it the messages of both directions. */
  onThreadMessage(message: FromPacketThread | ToPacketThread): void {
    if (message.kind === "table") {
      const rows = message.upsert.filter(({ address }) => isIpv6(address));
      for (const { address } of rows) {
        const group = solicitedNodeGroup(parseIpAddress(address));
        this.#needed.set(address, { group, text: formatIpAddress(group) });
      }
      const removed = message.remove.filter((address) => this.#needed.delete(address));
      if (rows.length + removed.length === 0) return;
    } else if (message.kind === "started" || message.kind === "interfaces") {
      this.#carrying = message.interfaces.filter(
        ({ usable, hasIpv6 }) => usable && hasIpv6 === true,
      );
      // Forget the groups of a lost interface now, and not in the next batch. By then, another
      // interface may have the same index.
      this.#leaveAll(
        ({ interfaceIndex }) => !this.#carrying.some(({ index }) => index === interfaceIndex),
      );
    } else {
      return;
    }
    this.#toJoin = undefined;
    this.#plan();
  }

  #leaveAll(isLeft: (membership: Membership) => boolean): void {
    for (const [key, membership] of this.#joined) {
      if (!isLeft(membership)) continue;
      this.#joined.delete(key);
      this.#toLeave.push(membership);
    }
  }

  #plan(): void {
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    this.#options.clock.after(0, () => this.#work());
  }

  /** Leaves and joins one batch of groups. */
  #work(): void {
    this.#isPlanned = false;
    this.#toJoin ??= this.#compare();
    const toJoin = this.#toJoin;
    const leaving = this.#toLeave.splice(0, GROUPS_PER_BATCH);
    for (const membership of leaving) this.#options.groups.leave(membership);
    for (const membership of toJoin.splice(0, GROUPS_PER_BATCH - leaving.length)) {
      this.#join(membership);
    }
    if (this.#toLeave.length > 0 || toJoin.length > 0) this.#plan();
  }

  /** Queues the groups that are no longer needed in `#toLeave`, and returns the groups to join. */
  #compare(): Membership[] {
    const needed = new Map<string, Membership>();
    for (const { index: interfaceIndex } of this.#carrying) {
      for (const { group, text } of this.#needed.values()) {
        const key = `${interfaceIndex} ${text}`;
        needed.set(key, { key, interfaceIndex, group });
      }
    }
    this.#leaveAll(({ key }) => !needed.has(key));
    return [...needed.values()].filter(
      ({ key }) => !this.#joined.has(key) && !this.#failed.has(key),
    );
  }

  #join(membership: Membership): void {
    if (this.#joined.size >= MAX_MEMBERSHIPS) {
      this.#fail(membership, "tooMany");
      return;
    }
    try {
      this.#options.groups.join(membership);
      this.#joined.set(membership.key, membership);
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
      this.#fail(membership, error.code);
    }
  }

  /**
   * Schedules a retry. Warns only once for each reason, because thousands of groups can fail
   * together.
   */
  #fail({ key, group, interfaceIndex }: Membership, reason: string): void {
    if (!this.#warnedOf.has(reason)) {
      this.#warnedOf.add(reason);
      this.#options.log.warn("groupNotJoined", {
        msg:
          "Couldn't join a multicast group, " +
          "so an IPv6 address can be unreachable on this interface; trying again",
        group: formatIpAddress(group),
        interfaceIndex,
        reason,
      });
    }
    if (this.#failed.size === 0) {
      this.#options.clock.after(RETRY_AFTER_MS, () => {
        this.#failed.clear();
        this.#toJoin = undefined;
        this.#plan();
      });
    }
    this.#failed.add(key);
  }
}
