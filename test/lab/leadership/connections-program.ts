/**
 * Keeps TCP connections to a web server open, and uses each of them every two seconds. Prints
 * `ConnectionsSeen` every second. Ends with its standard input.
 *
 * Usage: `node connections-program.ts ADDRESS PORT COUNT`
 */
import { connect } from "node:net";

/** What the program prints. */
export interface ConnectionsSeen {
  /**
   * Open connections by the address that the server sees. With several nodes between them, this is
   * the node that forwards.
   */
  readonly open: Readonly<Record<string, number>>;
  /** Connections that were closed, or that had no answer for 10 s. */
  readonly broken: Readonly<Record<string, number>>;
}

const INTERVAL_MS = 1000;
const ASK_EVERY_MS = 2000;
const SILENCE_MS = 10_000;
/** Time between two new connections. The server loses some if all come at once. */
const OPEN_EVERY_MS = 5;

const [host = "", port, count] = process.argv.slice(2);
const seen = { open: {} as Record<string, number>, broken: {} as Record<string, number> };

function open(): void {
  const connection = connect({ host, port: Number(port), noDelay: true });
  const ask = (): void => {
    connection.write(`GET / HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
  };
  const timer = setInterval(ask, ASK_EVERY_MS);
  let by: string | undefined;
  connection.on("connect", ask);
  connection.on("data", (data) => {
    if (by !== undefined) return;
    by = /"client":"([^"]+)"/.exec(data.toString())?.[1] ?? "unknown";
    seen.open[by] = (seen.open[by] ?? 0) + 1;
  });
  connection.setTimeout(SILENCE_MS, () => connection.destroy());
  connection.on("error", () => {});
  connection.on("close", () => {
    clearInterval(timer);
    const node = by ?? "none";
    if (by !== undefined) seen.open[by] = (seen.open[by] ?? 0) - 1;
    seen.broken[node] = (seen.broken[node] ?? 0) + 1;
  });
}
for (let index = 0; index < Number(count); index += 1) setTimeout(open, index * OPEN_EVERY_MS);
setInterval(
  () => process.stdout.write(`${JSON.stringify(seen satisfies ConnectionsSeen)}\n`),
  INTERVAL_MS,
);
process.stdin.resume().on("end", () => process.exit(0));
