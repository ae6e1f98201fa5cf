/** Opens a connection, with HTTP/2 if the server offers it. */
import { once } from "node:events";
import net, { type Socket } from "node:net";
import tls from "node:tls";
import type { Connection } from "./connection.ts";
import { Http1ConnectionPool } from "./http1-connection-pool.ts";
import { Http2Connection } from "./http2-connection.ts";
import { addressOf, type DialTarget } from "./target.ts";

/** How the caller of `dial` aborts the attempt, and learns of its progress. */
export interface DialOptions {
  /** Ends the attempt. Has no effect on the connection afterwards. */
  readonly signal: AbortSignal;
  /** Called when the TCP handshake is complete. */
  readonly onConnected: () => void;
}

/**
 * Connects to the API server, without a timeout. If the certificate's signature is rejected, tries
 * each CA that has the same name as another one.
 *
 * @throws Error when the connection is refused, or the certificate isn't trusted
 */
export async function dial(target: DialTarget, options: DialOptions): Promise<Connection> {
  if (target.proxyAgent !== undefined) {
    // The agent connects with each request.
    options.onConnected();
    return new Http1ConnectionPool(target);
  }
  try {
    return await open(target, options);
  } catch (error) {
    const [secureContext, ...sameNameCas] = target.sameNameCas;
    if (secureContext === undefined || !mayBeWrongCa(error)) throw error;
    return dial({ ...target, tls: { ...target.tls, secureContext }, sameNameCas }, options);
  }
}

async function open(target: DialTarget, { signal, onConnected }: DialOptions): Promise<Connection> {
  signal.throwIfAborted();
  const address = addressOf(target.server);
  const isPlain = target.server.protocol === "http:";
  const socket: Socket = isPlain
    ? net.connect(address)
    : tls.connect({ ...address, ...target.tls, ALPNProtocols: ["h2", "http/1.1"] });
  // Errors reach the code that uses the socket. This listener only keeps an error from ending the
  // process while the socket has no other listener.
  socket.on("error", () => {});
  socket.setNoDelay(true).once("connect", onConnected);
  try {
    await once(socket, isPlain ? "connect" : "secureConnect", { signal });
    const isHttp2 = socket instanceof tls.TLSSocket && socket.alpnProtocol === "h2";
    if (!isHttp2) return new Http1ConnectionPool(target, socket);
    return await Http2Connection.open(target.server, socket, signal);
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/**
 * Whether the error is one that OpenSSL reports after it has picked a CA of the right name, but
 * with another key.
 */
function mayBeWrongCa(error: unknown): boolean {
  const code: unknown = error instanceof Error ? Reflect.get(error, "code") : undefined;
  return code === "CERT_SIGNATURE_FAILURE" || code === "UNABLE_TO_VERIFY_LEAF_SIGNATURE";
}
