/**
 * Decides for how long connection draining uses a former leader that doesn't answer. A node that
 * vanishes without warning may only be paused, or have lost its link, and then still has its
 * connections. A node whose speaker has left before is shutting down.
 */
import type { Clock } from "../../../lib/runtime/clock.ts";
import type { MemberOutput, PeerState } from "../../election/election-protocol.ts";

/**
 * How long packets still go to a node that has vanished. With less time, a pause cuts connections
 * that MetalLB keeps. With more, the clients of a dead node wait longer for their reset than with
 * MetalLB.
 */
export const PAUSE_GRACE_MS = 4_000;

/**
 * The state of a member, or one of these if it has vanished, and its speaker hasn't returned:
 *
 * - `awaited`: packets still go to the node.
 * - `suspended`: they don't, so that clients get a reset. Its idle connections may still be saved.
 */
export type Presence = PeerState | "awaited" | "suspended";

/** The presence of the other nodes. */
export class NodePresence {
  readonly #clock: Clock;
  readonly #onSuspended: () => void;
  /** Each change gets a new entry, so the timer of an earlier one has no effect. */
  readonly #entries = new Map<string, { state: Presence }>();

  constructor(clock: Clock, onSuspended: () => void) {
    this.#clock = clock;
    this.#onSuspended = onSuspended;
  }

  of(node: string): Presence | undefined {
    return this.#entries.get(node)?.state;
  }

  hasVanished(node: string): boolean {
    return this.of(node) === "awaited" || this.of(node) === "suspended";
  }

  onMember({ node, state, before }: Extract<MemberOutput, { kind: "member" }>): void {
    // An answer of the kernel isn't enough. After a boot, it has no rules yet, and clients hang.
    if (this.hasVanished(node) && state !== "alive") return;
    if (state !== "down" || before !== "alive") return void this.#entries.set(node, { state });
    const entry: { state: Presence } = { state: "awaited" };
    this.#entries.set(node, entry);
    this.#clock.after(PAUSE_GRACE_MS, () => {
      entry.state = "suspended";
      this.#onSuspended();
    });
  }

  /** Forgets the nodes for which `exists` returns false. */
  keep(exists: (node: string) => boolean): void {
    for (const node of this.#entries.keys()) if (!exists(node)) this.#entries.delete(node);
  }
}
