/** The priority queue behind the simulation's virtual time. */

import type { Instant } from "../../speaker/state-machine/machine.ts";

/**
 * A min-heap of values by their time. Values with the same time come out in the order in which they
 * went in, so that a run can be repeated exactly.
 */
export class EventHeap<Value> {
  // A run adds millions of entries, so the heap uses three parallel arrays instead of objects.
  readonly #at: Instant[] = [];
  readonly #order: number[] = [];
  readonly #values: Value[] = [];
  #count = 0;

  get size(): number {
    return this.#at.length;
  }

  /** The time of the earliest value. Undefined if the heap is empty. */
  next(): Instant | undefined {
    return this.#at[0];
  }

  push(at: Instant, value: Value): void {
    const order = this.#count++;
    let index = this.#at.length;
    this.#at.push(at);
    this.#order.push(order);
    this.#values.push(value);
    while (index > 0) {
      const parent = (index - 1) >> 1;
      // The new entry was added last, so it stays behind the entries that have the same time.
      if ((this.#at[parent] as number) <= at) break;
      this.#copy(parent, index);
      index = parent;
    }
    this.#put(index, at, order, value);
  }

  /** Removes and returns the earliest value, unless its time is after `now`. */
  popDue(now: Instant): Value | undefined {
    const first = this.#at[0];
    if (first === undefined || first > now) return undefined;
    const value = this.#values[0] as Value;
    const at = this.#at.pop() as number;
    const order = this.#order.pop() as number;
    const last = this.#values.pop() as Value;
    if (this.#at.length > 0) this.#sink(at, order, last);
    return value;
  }

  #sink(at: Instant, order: number, value: Value): void {
    const size = this.#at.length;
    let index = 0;
    for (;;) {
      let child = 2 * index + 1;
      if (child >= size) break;
      if (child + 1 < size && this.#isBefore(child + 1, child)) child += 1;
      const childAt = this.#at[child] as number;
      if (childAt > at || (childAt === at && (this.#order[child] as number) > order)) break;
      this.#copy(child, index);
      index = child;
    }
    this.#put(index, at, order, value);
  }

  #isBefore(left: number, right: number): boolean {
    const leftAt = this.#at[left] as number;
    const rightAt = this.#at[right] as number;
    return (
      leftAt < rightAt ||
      (leftAt === rightAt && (this.#order[left] as number) < (this.#order[right] as number))
    );
  }

  #copy(from: number, to: number): void {
    this.#put(
      to,
      this.#at[from] as number,
      this.#order[from] as number,
      this.#values[from] as Value,
    );
  }

  #put(index: number, at: Instant, order: number, value: Value): void {
    this.#at[index] = at;
    this.#order[index] = order;
    this.#values[index] = value;
  }
}
