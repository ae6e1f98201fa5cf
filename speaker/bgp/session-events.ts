/** What a BGP session and its caller tell each other: inputs, outputs, and the status. */

import type { IpAddress, IpFamily } from "../../lib/net/ip-address.ts";
import type { Routes } from "../../lib/placement/route.ts";
import type { MessageType } from "./message-stream.ts";
import type { SessionSettings } from "./settings.ts";
import type { UpdateContext } from "./update-message.ts";

/** This node's end of the TCP connection to the router. */
export interface LocalEnd {
  /** The family of the connection itself. */
  readonly family: IpFamily;
  /** Our addresses that the router can send packets to. They are the next hops of our routes. */
  readonly addresses: Readonly<Partial<Record<IpFamily, IpAddress>>>;
  /** The router runs on this node. */
  readonly hasRouter?: boolean;
}

/**
 * What a BGP session reacts to: events of its TCP connection, new routes or settings, and its
 * timers.
 */
export type SessionInput =
  | { readonly kind: "connected"; readonly local: LocalEnd }
  /** The connection failed or ended. `reason` says why, for example "connection refused". */
  | { readonly kind: "disconnected"; readonly reason: string }
  | { readonly kind: "received"; readonly bytes: Uint8Array }
  /** The addresses of this node have changed, and with them the next hops. */
  | { readonly kind: "moved"; readonly local: LocalEnd }
  /** All routes that the peer should have from now on. */
  | { readonly kind: "routes"; readonly routes: Routes }
  /** New settings, which `canAdopt` has accepted. */
  | { readonly kind: "settings"; readonly settings: SessionSettings }
  /** This session replaces another one, whose connection the router has just closed. */
  | { readonly kind: "replaces" }
  /**
   * The caller has caught this unexpected error while it handled an earlier input. The session
   * ends.
   */
  | { readonly kind: "failed"; readonly error: unknown }
  /** BFD reports that the path to the peer is down. */
  | { readonly kind: "bfdDown" }
  /** Ends the session. `keepsRoutes` omits the NOTIFICATION, as graceful restart requires. */
  | { readonly kind: "stop"; readonly keepsRoutes: boolean }
  | { readonly kind: "timeout" };

/**
 * What a BGP session asks of its caller: to open, write to, or close the TCP connection, or to read
 * the new status.
 */
export type SessionOutput =
  /**
   * Open a TCP connection. With `followsReset`, the session that this one replaces has only just
   * ended.
   */
  | { readonly kind: "connect"; readonly followsReset: boolean }
  | { readonly kind: "send"; readonly bytes: Uint8Array }
  /** End the connection whenever the router's TCP accepts no data for this long. */
  | { readonly kind: "limitSending"; readonly ms: number }
  | { readonly kind: "close" }
  /** `BgpSession.status` may have changed. */
  | { readonly kind: "changed" };

/** The session states of RFC 4271, without Active, because Herald never accepts connections. */
export type SessionState = "Idle" | "Connect" | "OpenSent" | "OpenConfirm" | "Established";

/** A snapshot of a BGP session, for status objects and metrics. */
export interface SessionStatus {
  readonly state: SessionState;
  /** For the user: the last error, or why an established session omits some routes. */
  readonly problem: string | undefined;
  /** The families of routes to announce. */
  readonly families: readonly IpFamily[];
  /** The next hop for each family whose routes the peer has from us. */
  readonly nextHops: Partial<UpdateContext["nextHops"]>;
  /** The negotiated hold time. Undefined unless the session is established. */
  readonly holdTimeSeconds: number | undefined;
  /** The restart time. Undefined unless the session is established, with graceful restart. */
  readonly restartSeconds: number | undefined;
  /** Number of prefixes that the peer has from us. */
  readonly prefixesSent: number;
  /** The numbers of sent and of received messages, by type. */
  readonly sent: Readonly<Record<MessageType, number>>;
  readonly received: Readonly<Record<MessageType, number>>;
}
