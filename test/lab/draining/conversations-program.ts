/**
 * Keeps one TCP connection to port 80 of each address busy, so that packets are on their way
 * whenever a VIP moves. Prints a line for each answer, and one when the connection ends.
 *
 * Usage: `node conversations-program.ts ADDRESS...`
 */
import { connect } from "node:net";
import type { ConversationEvent } from "./conversations.ts";

const PAUSE_MS = 10;

const print = (event: ConversationEvent): void => console.log(JSON.stringify(event));

for (const address of process.argv.slice(2)) {
  const connection = connect({ host: address, port: 80, noDelay: true });
  const request = (): void => void connection.write("GET / HTTP/1.1\r\nHost: lab\r\n\r\n");
  connection.on("connect", request);
  connection.on("data", (bytes) => {
    if (!bytes.toString().endsWith("}\n")) return;
    print({ address });
    setTimeout(request, PAUSE_MS);
  });
  connection.on("end", () => print({ address, end: "closed by the other side" }));
  connection.on("error", ({ code = "" }: NodeJS.ErrnoException) => print({ address, end: code }));
}
process.stdin.resume().on("end", () => process.exit(0));
