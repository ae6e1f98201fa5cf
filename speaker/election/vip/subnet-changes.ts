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
  /** The changed interfaces that have lost their links, as they were just before that. */
  readonly lostLinks: readonly PeerInterface[];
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
        return (present.has(each.name) ? originals.get(each.name) : undefined) ?? each;
      });
      const lostLinks = [...(this.of(node)?.lostLinks ?? []), ...linksOf(before).values()].filter(
        ({ name }) => originals.has(name) && !present.has(name),
      );
      this.#changes.set(node, { originals, interfaces, lostLinks });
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

/**
 * Whether two interfaces are in the same subnets. Enabling or disabling IPv6 counts as a change of
 * the link-local subnet. The end of an interface is a change only if it had other addresses,
 * because the interfaces of pods come and go all the time.
 */
function haveSameSubnets(a: PeerInterface, b: PeerInterface | undefined): boolean {
  if (b === undefined) return a.addresses.length === 0;
  const subnets = new Set(a.addresses.map(networkOf));
  const differences = subnets.symmetricDifference(new Set(b.addresses.map(networkOf)));
  return differences.size === 0 && a.hasIpv6 === b.hasIpv6;
}
