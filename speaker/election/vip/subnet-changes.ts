/**
 * The recent changes of the nodes' subnets. An interface that loses or gains an address usually
 * still carries the VIPs' traffic: a DHCP lease returns, or an administrator configures the nodes
 * one by one. So until the subnets of all nodes have settled, a node takes a VIP from a leader only
 * if it would also do so with the former addresses of both.
 */

import type { Instant } from "../../state-machine/machine.ts";
import type { PeerInterface } from "../messages/message.ts";
import { SUBNET_DELAY_MS } from "../timing.ts";
import { linksOf, networkOf } from "./interfaces.ts";
import { PreemptDelay } from "./preempt-delay.ts";

/** The changes of one node's subnets that are too recent to move a VIP. */
export interface SubnetChange {
  /** Each changed interface as it was before the first change, by name. */
  readonly originals: ReadonlyMap<string, PeerInterface>;
  /** The node's present interfaces, with the changed ones as they were before. */
  readonly interfaces: readonly PeerInterface[];
  /** One of the changed interfaces has lost its link. */
  readonly hasLostLink: boolean;
}

/** Remembers the former subnets of each node until those of all nodes have settled. */
export class SubnetChanges {
  readonly #delay = new PreemptDelay<string>(SUBNET_DELAY_MS);
  readonly #changes = new Map<string, SubnetChange>();

  /** The node's recent changes. Undefined if it has none, so that its present subnets count. */
  of(node: string): SubnetChange | undefined {
    return this.#changes.get(node);
  }

  /** Records the node's usable interfaces. A change of subnets extends the waits of all nodes. */
  record(
    node: string,
    { before, after }: Record<"before" | "after", readonly PeerInterface[]>,
    now: Instant,
  ): void {
    const present = linksOf(after);
    const changed = [...linksOf(before)].filter(([name, former]) => {
      return !haveSameSubnets(former, present.get(name));
    });
    const originals = new Map([...changed, ...(this.of(node)?.originals ?? [])]);
    // A change that has been undone ends its wait, so the next one gets a whole wait again.
    for (const [name, former] of originals) {
      const actual = present.get(name);
      if (actual !== undefined && haveSameSubnets(former, actual)) originals.delete(name);
    }

    if (originals.size === 0) {
      this.forget(node);
    } else {
      const interfaces = after.map((each) => {
        const former = present.has(each.name) ? originals.get(each.name) : undefined;
        // Without any IPv6 address, an interface can't answer NDP, so the present state counts.
        return former === undefined ? each : { ...former, hasIpv6: each.hasIpv6 };
      });
      const hasLostLink = originals.keys().some((name) => !present.has(name));
      this.#changes.set(node, { originals, interfaces, hasLostLink });
    }
    if (changed.length === 0) return;
    for (const each of this.#changes.keys()) this.#delay.start(each, now);
  }

  /** Lets the node's present subnets count at once. */
  forget(node: string): void {
    this.#changes.delete(node);
    this.#delay.cancel(node);
  }

  /**
   * Ends the delays that are due, so that the present subnets of those nodes can move VIPs. Returns
   * true if any delay has ended.
   */
  expire(now: Instant): boolean {
    if (!this.#delay.expire(now)) return false;
    for (const node of this.#changes.keys()) {
      if (!this.#delay.isPending(node)) this.#changes.delete(node);
    }
    return true;
  }
}

/** Whether two interfaces are in the same subnets. An absent one is in none. */
function haveSameSubnets(a: PeerInterface, b: PeerInterface | undefined): boolean {
  const subnets = new Set(a.addresses.map(networkOf));
  return subnets.symmetricDifference(new Set(b?.addresses.map(networkOf))).size === 0;
}
