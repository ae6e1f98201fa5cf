/** A BGP session whose router is the test. */
import { parseIpAddress } from "../../lib/net/ip-address.ts";
import { formatPrefix, type Route, type Routes } from "../../lib/placement/route.ts";
import { encodeMessage, type Message, MessageStream, MessageType } from "./message-stream.ts";
import { encodeOpen, type OpenMessage } from "./open-message.ts";
import type { SessionOutput } from "./session-events.ts";
import { BgpSession } from "./session.ts";
import type { SessionSettings } from "./settings.ts";

/** The settings of the session, unless a test changes them. */
export const settings: SessionSettings = {
  asn: 64_512,
  peerAsn: 64_513,
  identifier: 0x0a00_0002,
  holdTimeSeconds: 90,
  keepaliveTimeSeconds: 30,
  connectTimeSeconds: 5,
  families: ["IPv4"],
  restartSeconds: undefined,
};
/** The router's OPEN, unless a test changes it. */
export const routerOpen: OpenMessage = {
  asn: 64_513,
  holdTimeSeconds: 180,
  identifier: 0x0a00_0001,
  families: ["IPv4", "IPv6"],
  fourOctetAsn: true,
  extendedNextHop: false,
  gracefulRestart: undefined,
};
/** The node's end of the connection. */
export const local = {
  family: "IPv4",
  addresses: { IPv4: parseIpAddress("10.0.0.2"), IPv6: parseIpAddress("fd00::2") },
} as const;
const noJitter = { next: (): number => 1 };

/** The routes by their prefix. */
export function routesOf(routes: readonly Route[]): Routes {
  return new Map(routes.map((each) => [formatPrefix(each), each]));
}

/** A BGP session on a virtual clock. The test supplies each message of the router. */
export class SessionWithRouter {
  readonly session: BgpSession;
  now = 0;
  readonly #stream = new MessageStream();

  constructor(changes: Partial<SessionSettings> = {}, routes: Route[] = [], random = noJitter) {
    this.session = new BgpSession({ ...settings, ...changes }, random, routesOf(routes));
  }

  handle(input: Parameters<BgpSession["handle"]>[0]): {
    readonly messages: Message[];
    readonly kinds: string[];
  } {
    const outputs = this.session.handle(input, this.now);
    return {
      messages: outputs.flatMap((output) => this.#messagesOf(output)),
      kinds: outputs.map(({ kind }) => kind).filter((kind) => kind !== "changed"),
    };
  }

  /** Time until the session's next timer. */
  get waitMs(): number {
    return (this.session.nextTimeout() ?? Number.NaN) - this.now;
  }

  /** Lets time pass until the session's next timer. */
  timeout(): ReturnType<SessionWithRouter["handle"]> {
    this.now = this.session.nextTimeout() ?? Number.NaN;
    return this.handle({ kind: "timeout" });
  }

  receive(type: MessageType, body?: Uint8Array): ReturnType<SessionWithRouter["handle"]> {
    return this.handle({ kind: "received", bytes: encodeMessage(type, body) });
  }

  establish(open: Partial<OpenMessage> = {}): Message[] {
    this.timeout();
    this.handle({ kind: "connected", local });
    this.receive(MessageType.open, encodeOpen({ ...routerOpen, ...open }));
    return this.receive(MessageType.keepalive).messages;
  }

  #messagesOf(output: SessionOutput): Message[] {
    return output.kind === "send"
      ? [...this.#stream.push(output.bytes)].map(({ type, body }) => ({ type, body: body.slice() }))
      : [];
  }
}
