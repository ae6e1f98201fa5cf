/**
 * A file descriptor that one thread waits for in `poll`, and another thread makes readable. The
 * waiting thread opens it through libc. The other thread needs only the descriptor's number.
 */

import { close, openEventDescriptor, read } from "./libc.ts";

/** An eventfd, as the thread that waits for it uses it. */
export interface EventFd {
  readonly fd: number;
  /** Resets the counter, so that the descriptor isn't readable until the next wake-up. */
  drain(): void;
  close(): void;
}

/**
 * Opens a non-blocking eventfd, see eventfd(2).
 *
 * @throws SysError when the process may open no more descriptors.
 */
export function openEventFd(): EventFd {
  const fd = openEventDescriptor();
  const counter = new Uint8Array(8);
  return {
    fd,
    drain() {
      read(fd, counter);
    },
    close() {
      close(fd);
    },
  };
}
