/** Blocking reads of real and fake sockets. A fake has a negative `fd`, and never has to wait. */

import { createPoller } from "../../speaker/linux/poll.ts";
import { PATIENCE_MS } from "../patience.ts";

/** A short wait, for a packet that must not come, or that the test sends again if it's lost. */
export const BRIEFLY_MS = 100;

/** Returns the first result of `read`, or undefined if the socket has nothing within this time. */
export function receive<T>(
  socket: { readonly fd: number },
  read: () => T | undefined,
  waitMs = PATIENCE_MS,
): T | undefined {
  const end = performance.now() + waitMs;
  for (;;) {
    const isLastTry = socket.fd < 0 || performance.now() > end;
    const result = read();
    if (result !== undefined || isLastTry) return result;
    const poller = createPoller();
    poller.add(socket.fd);
    poller.wait(10);
  }
}
