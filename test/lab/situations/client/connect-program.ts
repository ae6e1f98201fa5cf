/**
 * Connects to port 80 of each VIP, five times per second, and prints a `Round` each time. Kernels
 * complete the handshake, so a busy server doesn't look like an outage.
 *
 * Usage: `node connect-program.ts keep|flush VIP...`. With `flush`, each round starts with an empty
 * neighbor cache.
 */
import { execFileSync } from "node:child_process";
import { type Socket, connect } from "node:net";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";

/** One connection attempt to each VIP. Times are Unix ms. */
export interface Round {
  readonly startMs: number;
  readonly endMs: number;
  readonly unserved: readonly string[];
}

const ROUND_MS = 200;

const [cache, ...vips] = process.argv.slice(2);
process.stdin.resume().on("end", () => process.exit(0));

for (;;) {
  const startMs = Date.now();
  if (cache === "flush") execFileSync("ip", ["neigh", "flush", "all"]);
  const unserved = new Set(vips);
  const sockets = vips.map((vip) => attempt(vip, () => unserved.delete(vip)));
  await sleep(ROUND_MS);
  // After a pause of this process, timers run before the events of sockets.
  await setImmediate();
  for (const socket of sockets) socket.destroy();
  const round: Round = { startMs, endMs: Date.now(), unserved: [...unserved] };
  console.log(JSON.stringify(round));
}

function attempt(vip: string, onConnect: () => void): Socket {
  const socket = connect({ host: vip, port: 80 }, () => {
    onConnect();
    // A reset leaves no connection in TIME_WAIT.
    socket.resetAndDestroy();
  });
  return socket.on("error", () => undefined);
}
