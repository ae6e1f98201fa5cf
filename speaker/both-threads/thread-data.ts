/** The data that the main thread gives the packet thread at its start, and what comes back. */

import type { MessagePort } from "node:worker_threads";
import type { MembershipSettings } from "../settings/membership-settings.ts";
import type { FromPacketThread } from "./thread-protocol.ts";

/** The `workerData` of the packet thread: its settings, and its channels to the main thread. */
export interface PacketThreadData {
  readonly node: string;
  readonly membership: MembershipSettings;
  readonly excludeInterfaces: readonly string[];
  readonly connectionDraining: boolean;
  /** Shared memory in which the packet thread shows that its loop still runs. */
  readonly heartbeat: SharedArrayBuffer;
  /** Messages to the packet thread. */
  readonly inbox: MessagePort;
  /** Messages to the main thread. */
  readonly outbox: MessagePort;
}

/**
 * What the packet thread sends to the main thread: its messages, and an acknowledgment for each
 * batch of changes of the address table that it has read.
 */
export type PacketThreadOutput = FromPacketThread | { readonly kind: "batchRead" };
