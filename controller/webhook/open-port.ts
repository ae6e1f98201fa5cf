import { connect } from "node:net";
import { type Clock, sleep } from "../../lib/runtime/clock.ts";

const RETRY_MS = 200;

/** Resolves when a program on this machine accepts TCP connections on this port. */
export async function untilOpen(clock: Clock, port: number): Promise<void> {
  while (!(await isOpen(port))) await sleep(clock, RETRY_MS);
}

function isOpen(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: "localhost", port });
    socket.on("error", () => resolve(false));
    socket.on("connect", () => {
      socket.destroy();
      resolve(true);
    });
  });
}
