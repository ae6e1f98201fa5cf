/**
 * Named deadlines in a priority queue with lazy deletion: moved and canceled deadlines are skipped
 * when they reach the top, so no operation searches the whole queue.
 */
import TinyQueue from "tinyqueue";
import type { Instant } from "./machine.ts";

interface Entry<Key> {
  readonly at: Instant;
  readonly key: Key;
  /** Sequence number, which makes the order of equal times deterministic. */
  readonly order: number;
}

/**
 * The queue is rebuilt when its entries exceed twice the live ones by more than this number.
 * Without this margin, a queue with few deadlines would be rebuilt every few changes.
 */
const STALE_SLACK = 64;

/** A set of timers, each with a name and a due time, which can quickly find the earliest one. */
export class Deadlines<Key extends string = string> {
  readonly #live = new Map<Key, Entry<Key>>();
  #queue = new TinyQueue<Entry<Key>>([], compare);
  #order = 0;

  /** Sets or moves the deadline. */
  set(key: Key, at: Instant): void {
    if (this.#live.get(key)?.at === at) return;
    this.#order += 1;
    const entry = { at, key, order: this.#order };
    this.#live.set(key, entry);
    this.#queue.push(entry);
    if (this.#queue.length > 2 * this.#live.size + STALE_SLACK) {
      this.#queue = new TinyQueue([...this.#live.values()], compare);
    }
  }

  /** Sets the deadline unless an earlier one with that name exists. */
  setEarlier(key: Key, at: Instant): void {
    const before = this.#live.get(key);
    if (before === undefined || at < before.at) this.set(key, at);
  }

  /** Cancels the deadline with this name, if there is one. */
  clear(key: Key): void {
    this.#live.delete(key);
  }

  get(key: Key): Instant | undefined {
    return this.#live.get(key)?.at;
  }

  /** The time of the earliest deadline. Undefined if there is none. */
  next(): Instant | undefined {
    return this.#first()?.at;
  }

  /** Removes the earliest deadline if it's due, and returns its name. Undefined if none is due. */
  popDue(now: Instant): Key | undefined {
    const first = this.#first();
    if (first === undefined || first.at > now) return undefined;
    this.#live.delete(first.key);
    return first.key;
  }

  #first(): Entry<Key> | undefined {
    for (let first = this.#queue.peek(); first !== undefined; first = this.#queue.peek()) {
      if (this.#live.get(first.key) === first) return first;
      this.#queue.pop();
    }
    return undefined;
  }
}

function compare(a: Entry<string>, b: Entry<string>): number {
  return a.at - b.at || a.order - b.order;
}
