/**
 * Each line of its input is a list with the `Target`s of each Service. It connects to all of them,
 * and prints a list with a `Served` for each Service.
 */
import { connect } from "node:net";
import { createInterface } from "node:readline";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import type { Served, Target } from "./judge.ts";

const ATTEMPTS = 2;
/** Kernels complete the handshake, so it takes far less, even on a busy machine. */
const TIMEOUT_MS = 300;

console.log("[]");
for await (const line of createInterface({ input: process.stdin })) {
  const services = JSON.parse(line) as Target[][];
  console.log(JSON.stringify(await Promise.all(services.map(probe))));
}
process.exit(0);

async function probe(targets: readonly Target[]): Promise<Served> {
  let connected = 0;
  const sockets = targets
    .flatMap((target) => Array.from({ length: ATTEMPTS }, () => connect(target)))
    .map((socket) => socket.on("error", () => undefined).on("connect", () => (connected += 1)));
  await sleep(TIMEOUT_MS);
  // After a pause of this process, timers run before the events of sockets.
  await setImmediate();
  for (const socket of sockets) socket.destroy();

  if (connected === 0) return "none";
  return connected === sockets.length ? "all" : "some";
}
