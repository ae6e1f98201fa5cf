/** Waits for descriptors. The packet thread doesn't wait anywhere else. */

import { PollSet } from "./libc.ts";

/** A set of file descriptors, and a blocking wait until one of them is ready. */
export interface Poller {
  /** Adds a descriptor. By default, it's ready when it can be read. */
  add(fd: number, event?: "readable" | "writable"): void;
  /** Removes a descriptor. Call it before you close the descriptor. */
  remove(fd: number): void;
  /**
   * Waits until a descriptor is ready or has an error, or until `timeoutMs` has passed (a whole
   * number, at least 0). Returns the ready descriptors.
   *
   * @throws SysError
   */
  wait(timeoutMs: number): readonly number[];
}

/** Creates a `Poller` that waits with poll(2). */
export function createPoller(): Poller {
  const descriptors = new Set<number>();
  const writable = new Set<number>();
  let set: PollSet | undefined;
  return {
    add(fd, event = "readable") {
      descriptors.add(fd);
      if (event === "writable") writable.add(fd);
      set = undefined;
    },
    remove(fd) {
      descriptors.delete(fd);
      writable.delete(fd);
      set = undefined;
    },
    wait(timeoutMs) {
      set ??= new PollSet([...descriptors], writable);
      return set.wait(timeoutMs);
    },
  };
}
