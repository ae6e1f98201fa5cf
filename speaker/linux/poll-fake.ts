/** The fake of `poll.ts`. Tests decide which descriptors are ready, and what a wait does. */

import type { Poller } from "./poll.ts";

/** A `Poller` that returns at once, and records how long it was asked to wait. */
export class FakePoller implements Poller {
  /** The descriptors to wait for. */
  readonly descriptors = new Set<number>();
  /** The requested timeouts, in order. */
  readonly waits: number[] = [];
  readonly #isReadable: (fd: number) => boolean;
  readonly #onWait: (timeoutMs: number) => void;

  /** @param options `onWait` is called if nothing is ready, with the time that would pass. */
  constructor(options: {
    readonly isReadable: (fd: number) => boolean;
    readonly onWait?: (timeoutMs: number) => void;
  }) {
    this.#isReadable = options.isReadable;
    this.#onWait = options.onWait ?? (() => {});
  }

  add(fd: number): void {
    this.descriptors.add(fd);
  }

  remove(fd: number): void {
    this.descriptors.delete(fd);
  }

  wait(timeoutMs: number): readonly number[] {
    this.waits.push(timeoutMs);
    const ready = [...this.descriptors].filter((fd) => this.#isReadable(fd));
    if (ready.length === 0) this.#onWait(timeoutMs);
    return ready;
  }
}
