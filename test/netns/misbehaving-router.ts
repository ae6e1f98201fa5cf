/** A router that speaks rare, slow, or malformed BGP. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { encodeMessage, MessageType } from "../../speaker/bgp/message-stream.ts";
import { encodeOpen } from "../../speaker/bgp/open-message.ts";

const OPEN = encodeOpen({
  asn: 64_513,
  holdTimeSeconds: 90,
  identifier: 1,
  families: ["IPv4"],
  fourOctetAsn: true,
  extendedNextHop: false,
  gracefulRestart: undefined,
});
/** What an ordinary router sends until the session is established. */
export const OPEN_AND_KEEPALIVE = Buffer.concat([
  encodeMessage(MessageType.open, OPEN),
  encodeMessage(MessageType.keepalive),
]);

/** A TCP server on loopback that plays a BGP router. The test decides what it sends. */
export class MisbehavingRouter {
  readonly #server: Server;
  readonly #sockets: Socket[] = [];

  /** Creates a router that calls `behave` with each connection that it accepts. */
  constructor(behave: (socket: Socket) => void) {
    this.#server = createServer({ allowHalfOpen: true }, (socket) => {
      this.#sockets.push(socket.on("error", () => {}));
      behave(socket);
    });
  }

  /** Starts to listen on 127.0.0.1, and returns the port. */
  async start(): Promise<number> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    return (this.#server.address() as AddressInfo).port;
  }

  stop(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }
}
