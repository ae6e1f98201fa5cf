/**
 * Floods a UDP port with small datagrams of random bytes. Every second, it prints `{ sent }`, the
 * number of datagrams so far. It exits when its standard input closes.
 *
 * Usage: `node flood-program.ts ADDRESS PORT RATE`, where RATE is in datagrams per second.
 */
import { randomBytes } from "node:crypto";
import { setPriority } from "node:os";
import { openUdpSocket } from "../../../speaker/linux/sockets/udp-socket.ts";
import { SysError } from "../../../speaker/linux/sys-error.ts";

/** The line that the program prints every second: how many datagrams it has sent so far. */
export interface FloodProgress {
  readonly sent: number;
}

const SEND_INTERVAL_MS = 5;
const SIZE = 64;

const [address = "", port, rate] = process.argv.slice(2);
const to = { address, port: Number(port) };
setPriority(-15);
const socket = openUdpSocket({ address: address.includes(":") ? "::" : "0.0.0.0", port: 0 });
const begin = performance.now();
let sent = 0;

setInterval(() => {
  for (const due = ((performance.now() - begin) / 1000) * Number(rate); sent < due; sent++) send();
}, SEND_INTERVAL_MS);
setInterval(
  () => process.stdout.write(`${JSON.stringify({ sent } satisfies FloodProgress)}\n`),
  1000,
);
process.stdin.resume().on("end", () => process.exit(0));

function send(): void {
  try {
    socket.send(randomBytes(SIZE), to);
  } catch (error) {
    // The socket's send queue is full. Losing this datagram doesn't matter.
    if (!(error instanceof SysError)) throw error;
  }
}
