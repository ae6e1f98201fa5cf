/** Writes to an eventfd. Separate from `event-fd.ts`, so the main thread needn't load libc. */

import { closeSync, writeSync } from "node:fs";

// The 8 bytes to write to an eventfd. Any number except zero wakes the reader.
const one = new Uint8Array(new BigUint64Array([1n]).buffer);

/** Makes the eventfd readable for the thread that waits for it. */
export function wake(fd: number): void {
  writeSync(fd, one);
}

/** Closes an eventfd that another thread opened and no longer uses. */
export function closeWakeFd(fd: number): void {
  closeSync(fd);
}
