/** The ports on the user's machine through which a browser and kubectl reach the playground. */
import { on } from "node:events";
import { type AddressInfo, type Server, connect } from "node:net";
import { pipeline } from "node:stream";

/** The names of the forwarded ports: one for the live page, and one for the API server. */
export const PORTS = ["page", "apiServer"] as const;

/** Servers that listen on 127.0.0.1 of the user's machine. */
export type Ports = Readonly<Record<(typeof PORTS)[number], Server>>;

/** Asks the parent process, which runs outside the lab's namespaces, for its listening sockets. */
export async function receivePorts(): Promise<Ports> {
  const messages = on(process, "message");
  process.send?.("ready");
  const received: [name: string, server: Server][] = [];
  for await (const message of messages) {
    received.push(message as [string, Server]);
    if (received.length === PORTS.length) break;
  }
  return Object.fromEntries(received) as Ports;
}

/** Forwards a port to the host and port of a URL in the lab. Returns that URL for the user. */
export function forward(server: Server, target: string): string {
  const url = new URL(target);
  const destination = { host: url.hostname, port: Number(url.port), noDelay: true };
  server.on("connection", (user) => {
    // After an error, both sockets are closed, which tells the user's program enough.
    pipeline(user.setNoDelay(), connect(destination), user, () => undefined);
  });
  url.host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  return url.href;
}
