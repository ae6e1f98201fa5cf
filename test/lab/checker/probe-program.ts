/**
 * A client that tests whether Services accept connections. Each line of its input is a JSON list
 * with the addresses and ports of each Service. The program connects to all of them, and prints a
 * JSON list that says for each Service whether "all", "some", or "none" of the connections worked.
 */
import { createSocket } from "node:dgram";
import { connect, isIPv6 } from "node:net";
import { createInterface } from "node:readline";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import type { ServedShare, ProbeTarget } from "./checks.ts";

const ATTEMPTS = 2;
/**
 * How long the program waits for its connections. A TCP handshake takes far less even on a busy
 * machine, because the kernels complete it without the server's process.
 */
const TIMEOUT_MS = 300;

console.log("[]");
for await (const line of createInterface({ input: process.stdin })) {
  const services = JSON.parse(line) as ProbeTarget[][];
  console.log(JSON.stringify(await Promise.all(services.map(probe))));
}
process.exit(0);

async function probe(targets: readonly ProbeTarget[]): Promise<ServedShare> {
  let connected = 0;
  const closers = targets.flatMap((target) =>
    Array.from({ length: ATTEMPTS }, () => attempt(target, () => (connected += 1))),
  );
  await sleep(TIMEOUT_MS);
  // If this process was paused, the timer fires before the waiting socket events. Let those run
  // first, or working connections would count as failed.
  await setImmediate();
  for (const close of closers) close();

  if (connected === 0) return "none";
  return connected === closers.length ? "all" : "some";
}

/**
 * Opens a TCP connection, or sends a UDP datagram, and calls `onServed` if that succeeds. Returns a
 * function that closes the socket.
 */
function attempt({ host, port, protocol }: ProbeTarget, onServed: () => void): () => void {
  if (protocol === "TCP") {
    const socket = connect({ host, port }, onServed).on("error", () => undefined);
    return () => socket.destroy();
  }
  const socket = createSocket(isIPv6(host) ? "udp6" : "udp4").on("error", () => undefined);
  socket.once("message", onServed).send("hello", port, host);
  return () => socket.close();
}
