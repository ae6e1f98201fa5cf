/**
 * Keeps TCP connections to a Service open, and uses each of them twice a second (HTTP with
 * keep-alive). Prints `["open", number]` when all are open, and `["closed", number, code]` for each
 * one that closes early.
 *
 * Usage: `node connections-program.ts ADDRESS PORT COUNT`
 */
import { connect } from "node:net";
import type { ConnectionEvent } from "./connections.ts";

const REQUEST_INTERVAL_MS = 500;
/** A connection without an answer for this time counts as closed. */
const SILENCE_MS = 10_000;

const [address = "", port, count] = process.argv.slice(2);
const print = (event: ConnectionEvent): void => {
  process.stdout.write(`${JSON.stringify(event)}\n`);
};
let open = 0;
let ending = false;

for (let number = 1; number <= Number(count); number++) {
  const connection = connect({ host: address, port: Number(port), noDelay: true });
  let code = "closed by the other side";
  const request = (): void => {
    connection.write(`GET / HTTP/1.1\r\nHost: ${address}\r\n\r\n`);
  };
  let timer: NodeJS.Timeout | undefined;
  connection.on("connect", () => {
    open += 1;
    request();
    timer = setInterval(request, REQUEST_INTERVAL_MS);
    if (open === Number(count)) print(["open", open]);
  });
  // The socket's own timeout would never end, because each request restarts it.
  const silence = setTimeout(() => connection.destroy(new Error("no answer for 10 s")), SILENCE_MS);
  connection.on("data", () => silence.refresh());
  connection.on("error", (error: NodeJS.ErrnoException) => (code = error.code ?? error.message));
  connection.on("close", () => {
    clearInterval(timer);
    clearTimeout(silence);
    if (!ending) print(["closed", number, code]);
  });
}
process.stdin.resume().on("end", () => {
  ending = true;
  process.exit(0);
});
