/** The data that the main thread gives the packet thread at its start, and what comes back. */

import type { MessagePort } from "node:worker_threads";
import type { MembershipSettings } from "../settings/membership-settings.ts";
import type { FromPacketThread } from "./thread-protocol.ts";

/** What the thread gets when it starts. */
export interface PacketThreadData {
  readonly node: string;
  readonly membership: MembershipSettings;
  readonly excludeInterfaces: readonly string[];
  readonly connectionDraining: boolean;
  readonly heartbeat: SharedArrayBuffer;
  /** Messages to the packet thread. */
  readonly inbox: MessagePort;
  /** Messages to the main thread. */
  readonly outbox: MessagePort;
}

/** What the thread sends back: messages, and requests for the next slice of the table. */
export type PacketThreadOutput = FromPacketThread | { readonly kind: "sliceRead" };
