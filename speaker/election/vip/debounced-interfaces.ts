/**
 * Debounces this node's interfaces for the election. An interface that loses its link counts with
 * its former state for a while, so that a flap moves no VIP. All other changes are published at
 * once.
 */

import type { NetworkInterface } from "../../layer2/network-interface.ts";
import type { Instant } from "../../state-machine/machine.ts";
import { PreemptDelay } from "./preempt-delay.ts";

/** This node's interfaces, without the losses that are too recent to count. */
export class DebouncedInterfaces {
  /** The losses that don't count yet, by interface index. */
  readonly #losses: PreemptDelay<number>;
  /** What the kernel has reported last. */
  #actual: readonly NetworkInterface[] = [];
  #inUse: readonly NetworkInterface[] = [];

  /** @param outageMs the longest loss that moves no VIP */
  constructor(outageMs: number) {
    this.#losses = new PreemptDelay(outageMs);
  }

  /** Records the kernel's interfaces. Returns true if one of them has recovered from a flap. */
  set(actual: readonly NetworkInterface[], now: Instant): boolean {
    const before = this.#actual;
    const hasRecovered = actual.some(
      (each) => this.#losses.isPending(each.index) && isLost(each, before),
    );
    this.#actual = actual;
    for (const each of before) {
      if (isLost(each, actual)) this.#losses.start(each.index, now);
    }
    for (const each of this.#inUse) {
      if (!isLost(each, actual)) this.#losses.cancel(each.index);
    }
    return hasRecovered;
  }

  nextTimeout(): Instant | undefined {
    return this.#losses.nextTimeout();
  }

  /** Stops hiding the losses that have lasted for `outageMs`. Returns true if there were any. */
  expire(now: Instant): boolean {
    return this.#losses.expire(now);
  }

  /**
   * Decides which interfaces to use from now on.
   *
   * @param isIsolated the node receives nothing. All lost interfaces then keep their former state,
   *   because the switch may only be rebooting.
   */
  update(isIsolated: boolean): readonly NetworkInterface[] {
    const debounced = this.#inUse
      .filter((each) => isLost(each, this.#actual) && !isReplaced(each, this.#actual))
      .filter(({ index }) => isIsolated || this.#losses.isPending(index));
    // A map keeps the order of the interfaces, so a flap changes nothing that peers see.
    const byIndex = new Map([...this.#actual, ...debounced].map((each) => [each.index, each]));
    this.#inUse = [...byIndex.values()];
    return this.#inUse;
  }
}

/**
 * Whether the device was deleted, and a usable one has its name now, as after `ifdown` and `ifup`
 * of a VLAN. Other nodes know an interface by its name, so for them only its addresses change.
 */
function isReplaced(former: NetworkInterface, present: readonly NetworkInterface[]): boolean {
  return present.some(
    ({ name, index, usable }) => usable && name === former.name && index !== former.index,
  );
}

/** Whether the interface was usable, and has lost its link or its bridge's uplink. */
function isLost(former: NetworkInterface, present: readonly NetworkInterface[]): boolean {
  if (!former.usable) return false;
  const after = present.find(({ index }) => index === former.index);
  if (after?.usable !== true) return true;
  return after.isHostOnly === true && former.isHostOnly !== true;
}
