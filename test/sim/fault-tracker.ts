/** Bookkeeping of the faults in a simulated run. */

import type { Instant } from "../../speaker/state-machine/machine.ts";
import type { FaultKind } from "./cluster-state.ts";

/** Records which kinds of faults are active, and when a fault of each kind last ended. */
export class FaultTracker {
  /** Number of failures that have begun, by kind. */
  readonly begun = new Map<FaultKind, number>();
  readonly #active = new Map<FaultKind, number>();
  readonly #endedAt = new Map<FaultKind, Instant>();

  begin(kind: FaultKind): void {
    this.begun.set(kind, (this.begun.get(kind) ?? 0) + 1);
    this.#active.set(kind, (this.#active.get(kind) ?? 0) + 1);
  }

  end(kind: FaultKind, now: Instant): void {
    this.#active.set(kind, (this.#active.get(kind) ?? 1) - 1);
    this.#endedAt.set(kind, now);
  }

  /** When the last fault ended, ignoring the kinds in `except`. Undefined while one is active. */
  faultFreeSince(except: readonly FaultKind[]): Instant | undefined {
    for (const [kind, count] of this.#active) {
      if (count > 0 && !except.includes(kind)) return undefined;
    }
    let since: Instant = 0;
    for (const [kind, at] of this.#endedAt) {
      if (!except.includes(kind)) since = Math.max(since, at);
    }
    return since;
  }
}
