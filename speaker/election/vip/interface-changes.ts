/**
 * The recent changes of this node's interfaces. Most such changes are soon undone, or happen to all
 * nodes one after another: a link flaps, a switch reboots, a DHCP lease returns. So the node
 * publishes each change at once, but marks it until it has lasted long enough to move a VIP.
 * `interfacesAs` in `interfaces.ts` says how the marks count.
 */

import { dropOldest } from "../../../lib/drop-oldest.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import { earliest, type Instant } from "../../state-machine/machine.ts";
import { MAX_INTERFACES } from "../messages/message.ts";
import { RECOVERY_MS, SUBNET_DELAY_MS, WITHDRAWAL_MS } from "../timing.ts";
import { haveSameSubnets, type MarkedInterface } from "./interfaces.ts";
import { PreemptDelay } from "./preempt-delay.ts";

/**
 * Follows this node's interfaces by their names, so that a device that is deleted and created
 * again, as by `ifdown` and `ifup` of a VLAN, stays the same interface.
 */
export class InterfaceChanges {
  /** The delays of the three kinds of changes, by the name of the interface. */
  readonly #losses: PreemptDelay<string>;
  readonly #gains = new PreemptDelay<string>(RECOVERY_MS);
  readonly #subnetChanges = new PreemptDelay<string>(SUBNET_DELAY_MS);
  /** For how long the network of a lost link is expected to return. */
  readonly #absences = new PreemptDelay<string>(WITHDRAWAL_MS);
  /** What the kernel has reported last. */
  #actual: readonly NetworkInterface[] = [];
  /** The interfaces that have lost their links, as they were just before that. */
  readonly #lost = new Map<string, NetworkInterface>();
  /** The interfaces whose subnets have changed recently, as they were before the first change. */
  readonly #originals = new Map<string, NetworkInterface>();
  #published: readonly MarkedInterface[] = [];

  /** @param outageMs the longest loss of a link that moves no VIP */
  constructor(outageMs: number) {
    this.#losses = new PreemptDelay(outageMs);
  }

  /** The interfaces that have lost their links within `WITHDRAWAL_MS`. */
  get lost(): NetworkInterface[] {
    return [...this.#lost.values()].filter(({ name }) => this.#absences.isPending(name));
  }

  /** Records the kernel's interfaces. Returns true if one of them has recovered from a flap. */
  set(actual: readonly NetworkInterface[], now: Instant): boolean {
    const isFirst = this.#actual.length === 0;
    const [before, after] = [linksOf(this.#actual), linksOf(actual)];
    const hasFlapped = after.keys().some((name) => this.#losses.isPending(name));
    this.#actual = actual;
    for (const [name, link] of before) {
      if (after.has(name)) continue;
      this.#lost.set(name, link);
      this.#losses.start(name, now);
      this.#absences.start(name, now);
    }
    for (const [name, link] of after) {
      const last = before.get(name) ?? this.#originals.get(name) ?? this.#lost.get(name);
      if (!before.has(name) && !isFirst) this.#gains.start(name, now);
      if (last !== undefined && !haveSameSubnets(last, link)) this.#changeSubnets(last, link, now);
      this.#lost.delete(name);
      this.#losses.cancel(name);
      this.#absences.cancel(name);
    }
    dropOldest(this.#lost, MAX_INTERFACES);
    return hasFlapped;
  }

  /**
   * Starts the delay of each recent change of subnets again, because those of this or another node
   * have changed. An administrator may be configuring the nodes one by one.
   */
  subnetsChanged(now: Instant): void {
    for (const name of this.#originals.keys()) this.#subnetChanges.start(name, now);
  }

  nextTimeout(): Instant | undefined {
    return earliest(...this.#delays.map((delay) => delay.nextTimeout()));
  }

  /** Ends the delays that are due. Returns true if there were any. */
  expire(now: Instant): boolean {
    if (!this.#delays.map((delay) => delay.expire(now)).includes(true)) return false;
    for (const name of this.#originals.keys()) {
      if (!this.#subnetChanges.isPending(name)) this.#originals.delete(name);
    }
    return true;
  }

  /**
   * Decides which interfaces to use and to publish from now on.
   *
   * @param isIsolated the node receives nothing. The loss of a link then doesn't count yet, however
   *   long ago it was, because the switch may only be rebooting.
   */
  publish(isIsolated: boolean): readonly MarkedInterface[] {
    const lost = [...linksOf(this.#published).keys()]
      .filter((name) => isIsolated || this.#losses.isPending(name))
      .flatMap((name) => this.#lost.get(name) ?? []);
    // A map keeps the order of the interfaces, so a flap changes nothing but the marks.
    const byName = new Map([...this.#actual, ...lost].map((each) => [each.name, each]));
    this.#published = Array.from(byName, ([name, each]) => ({
      ...each,
      ...(lost.includes(each) && { isLost: true }),
      ...(this.#gains.isPending(name) && { isNew: true }),
      ...(this.#originals.has(name) && { former: this.#originals.get(name) }),
    }));
    return this.#published;
  }

  get #delays(): PreemptDelay<string>[] {
    return [this.#losses, this.#gains, this.#subnetChanges, this.#absences];
  }

  #changeSubnets(before: NetworkInterface, after: NetworkInterface, now: Instant): void {
    const { name } = after;
    const original = this.#originals.get(name) ?? before;
    this.#originals.set(name, original);
    // A change that has been undone ends its delay, so the next one gets a whole delay again.
    if (haveSameSubnets(original, after)) {
      this.#originals.delete(name);
      this.#subnetChanges.cancel(name);
    }
    this.subnetsChanged(now);
  }
}

/** The usable interfaces that lead out of the node, by name. */
function linksOf(interfaces: readonly NetworkInterface[]): Map<string, NetworkInterface> {
  const linked = interfaces.filter(({ usable, isHostOnly }) => usable && isHostOnly !== true);
  return new Map(linked.map((each) => [each.name, each]));
}
