/**
 * Sends HTTP requests until its standard input ends, and prints an `HttpRequest` for each.
 *
 * Usage: `node http-client-program.ts OPTIONS`, with `HttpClientOptions` as JSON
 */
import { spawn } from "node:child_process";
import { Agent, get } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import type { HttpClientOptions, HttpRequest } from "./http-client.ts";

const TIMEOUT_MS = { new: 1_000, open: 10_000 } as const;
const OPEN_INTERVAL_MS = 500;
const FORGET_INTERVAL_MS = 200;

const options = JSON.parse(process.argv[2] ?? "") as HttpClientOptions;
const { addresses, perSecond = 25, openConnections = 0 } = options;

/** Without an agent, the request has a connection of its own. */
async function send(address: string, agent?: Agent): Promise<void> {
  const connection = agent === undefined ? "new" : "open";
  const sentAt = Date.now();
  const error = await new Promise<string | undefined>((resolve) => {
    const signal = AbortSignal.timeout(TIMEOUT_MS[connection]);
    const fail = ({ code, message }: NodeJS.ErrnoException): void =>
      resolve(signal.aborted ? "timeout" : (code ?? message));
    get({ host: address, agent: agent ?? false, signal }, (response) => {
      const { statusCode } = response;
      response.on("end", () => resolve(statusCode === 200 ? undefined : `HTTP ${statusCode}`));
      response.on("error", fail).resume();
    }).on("error", fail);
  });
  const request: HttpRequest = { address, connection, sentAt, endedAt: Date.now() };
  process.stdout.write(`${JSON.stringify({ ...request, error })}\n`);
}

async function keepOpen(address: string): Promise<void> {
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  await sleep(Math.random() * OPEN_INTERVAL_MS);
  for (;;) {
    await send(address, agent);
    await sleep(OPEN_INTERVAL_MS);
  }
}

let turn = 0;
setInterval(
  () => void send(addresses[turn++ % addresses.length] ?? ""),
  1000 / perSecond / addresses.length,
);
for (const address of addresses) {
  for (let count = 0; count < openConnections; count++) void keepOpen(address);
}
if (options.isNewcomer === true) {
  const ip = spawn("ip", ["-force", "-batch", "-"], { stdio: ["pipe", "ignore", "inherit"] });
  // Entries that still wait for an answer stay, because packets are queued on them.
  const flush = "neighbor flush dev eth0 nud reachable nud stale nud delay nud probe\n";
  setInterval(() => ip.stdin.write(flush), FORGET_INTERVAL_MS);
}
process.stdin.resume().on("end", () => process.exit(0));
