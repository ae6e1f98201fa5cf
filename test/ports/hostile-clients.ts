/** What a client without credentials can do to an HTTP port. Use it only on a test's own ports. */
import { createConnection, type Socket } from "node:net";
import { connect, createSecureContext } from "node:tls";
import { pause } from "../../lab/poll.ts";
import { DEFAULT_LIMITS, type PortLimits } from "../../lib/server/connections.ts";

/** An HTTP port of Herald that a test attacks. */
export interface Port {
  readonly host: string;
  readonly port: number;
  readonly tls: boolean;
  /** A method and a path that the port serves, such as "GET /healthz". */
  readonly route: string;
  /** The limits that the server enforces on this port. The default is `DEFAULT_LIMITS`. */
  readonly limits?: PortLimits;
}

/** Connects once, and does harm until the server closes the connection. */
type Act = (port: Port) => Socket;

/** One kind of attack on an HTTP port, such as huge headers or a slow body. */
export interface HostileClient {
  readonly name: string;
  /**
   * How many more connections the client keeps open than the port's limit allows. With a negative
   * number, it stays below the limit, so the server accepts all of them.
   */
  readonly excess: number;
  readonly act: Act;
}

/** TLS options with one shared context. A new one per connection would slow the attack down. */
const UNVERIFIED = { secureContext: createSecureContext(), rejectUnauthorized: false };

function head({ route }: Port, ...fields: string[]): string {
  const lines = [`${route} HTTP/1.1`, "host: localhost", "content-type: application/json"];
  return `${[...lines, ...fields].join("\r\n")}\r\n\r\n`;
}

function open({ host, port, tls }: Port): Socket {
  return tls ? connect({ host, port, ...UNVERIFIED }) : createConnection(port, host);
}

/** Sends `first`, and then `again` as fast as the server takes it. */
function pour(socket: Socket, first: string, again: string): Socket {
  const batch = Buffer.from(again.repeat(Math.ceil(65_536 / again.length)), "latin1");
  const more = (error?: Error | null): void => {
    if (!error) socket.write(batch, (next) => setImmediate(more, next));
  };
  socket.write(first, "latin1", more);
  return socket;
}

/** Sends `first`, and then a byte now and then. */
function trickle(socket: Socket, first: string): Socket {
  const timer = setInterval(() => socket.write("a"), 100);
  socket.write(first);
  return socket.resume().once("close", () => clearInterval(timer));
}

/** Sends a request, and another one whenever the server has sent something. */
function converse(socket: Socket, request: () => string): Socket {
  socket.write(request());
  return socket.on("data", () => socket.write(request()));
}

function withBody(port: Port, body: string): string {
  return head(port, `content-length: ${body.length}`) + body;
}

/** An AdmissionReview for which the webhooks ask the API server. */
function review(spec: string): string {
  const request = '"uid":"x","operation":"CREATE","namespace":"metallb-system","name":"a"';
  return (
    '{"apiVersion":"admission.k8s.io/v1","kind":"AdmissionReview",' +
    `"request":{${request},"object":{"metadata":{"name":"a"},"spec":${spec}}}}`
  );
}

const INTRICATE_REVIEW = review(`{"unknown":[${"{},".repeat(99_000)}{}]}`);
/** A TLS record with one byte of a handshake message. RFC 8446 §5.1. */
const record = (byte: string): string => `\x16\x03\x01\x00\x01${byte}`;
/** The start of a ClientHello of 128 KiB. */
const LONG_HELLO = ["\x01", "\x02", "\x00", "\x00"].map(record).join("");

const kept = (name: string, act: Act): HostileClient => ({ name, excess: -4, act });
const many = (name: string, act: Act): HostileClient => ({ name, excess: 36, act });

/** All kinds of attacks on an HTTP port. */
export const HOSTILE_CLIENTS: readonly HostileClient[] = [
  kept("pipelined requests", (port) =>
    pour(open(port).resume(), "", "GET / HTTP/1.1\r\nhost:a\r\n\r\n"),
  ),
  kept("pipelined requests that Node.js answers, and nobody reads", (port) =>
    pour(open(port), "", "GET / HTTP/1.1\r\nhost:a\r\nexpect:a\r\n\r\n"),
  ),
  kept("huge headers", (port) => pour(open(port).resume(), head(port).slice(0, -2), "a:\r\n")),
  kept("a huge body", (port) =>
    pour(open(port).resume(), head(port, "content-length: 1000000000"), "a"),
  ),
  kept("a body in tiny chunks", (port) =>
    pour(open(port).resume(), head(port, "transfer-encoding: chunked"), "1\r\na\r\n"),
  ),
  kept("bodies with many values", (port) =>
    converse(open(port), () => withBody(port, INTRICATE_REVIEW)),
  ),
  kept("requests whose client leaves at once", (port) =>
    open(port)
      .resume()
      .end(withBody(port, review("{}"))),
  ),
  kept("made-up tokens", (port) =>
    converse(open(port), () => head(port, `authorization: Bearer ${Math.random()}`)),
  ),
  kept("a handshake in tiny records", (port) =>
    pour(open({ ...port, tls: false }).resume(), LONG_HELLO, record("a")),
  ),
  many("slow headers", (port) => trickle(open(port), head(port).slice(0, -4))),
  many("a slow body", (port) => trickle(open(port), head(port, "content-length: 1000000"))),
  many("a flood of handshakes", (port) => open(port).resume().end()),
  many("a flood of connections", ({ host, port }) => {
    const socket = createConnection(port, host, () => socket.resetAndDestroy());
    return socket;
  }),
];

/** Attacks a port until `until` settles. Resolves when all connections are closed. */
export async function attack(
  { excess, act }: HostileClient,
  port: Port,
  until: Promise<unknown>,
): Promise<void> {
  const { connections } = port.limits ?? DEFAULT_LIMITS;
  const sockets = new Set<Socket>();
  const over = new AbortController();
  const loops = Array.from({ length: connections + excess }, async () => {
    while (!over.signal.aborted) {
      const socket = act(port);
      sockets.add(socket);
      await new Promise((resolve) => socket.on("error", () => {}).once("close", resolve));
      sockets.delete(socket);
      await pause(1);
    }
  });
  await Promise.allSettled([until]);
  over.abort();
  for (const socket of sockets) socket.destroy();
  await Promise.all(loops);
}
