/**
 * Gives a freed IP or port to the Services that have been waiting for one, before any other Service
 * can take it. For this, it runs a *pass*: it lets each waiting Service try again, in order.
 *
 * A Service that can't use what was freed takes nothing, and a pass sends no request to the API
 * server. Other Services wait at most for the running pass and the next one, so a tenant with many
 * waiting Services can't block them.
 */
import type { TimeSlicer } from "../../lib/runtime/time-slicer.ts";

/** How `WaitingServices` orders and serves the Services. */
export interface WaitingServicesOptions {
  readonly timeSlicer: TimeSlicer;
  /** Sorts Services ("namespace/name") into the order in which they may take addresses. */
  readonly sort: (keys: readonly string[]) => readonly string[];
  /** Allocates to the Service the addresses that it can have now. */
  readonly serve: (key: string) => void;
}

/** The Services that lack an address that they request, and the passes that serve them. */
export class WaitingServices {
  /** The waiting Services, as "namespace/name". The caller adds and removes them. */
  readonly keys = new Set<string>();
  readonly #options: WaitingServicesOptions;
  /** The state of the next pass: not needed, needed, or scheduled but not yet started. */
  #nextPass: "none" | "requested" | "planned" = "none";
  /** The pass that was scheduled last, until it ends. */
  #lastPass: Promise<void> | undefined;

  constructor(options: WaitingServicesOptions) {
    this.#options = options;
  }

  /** Notes that an IP or a port may have become available, so the next `serve` starts a pass. */
  requestPass(): void {
    if (this.keys.size > 0 && this.#nextPass === "none") this.#nextPass = "requested";
  }

  /**
   * Schedules a pass if one was requested. Returns a promise that resolves when all scheduled
   * passes have ended, or undefined if there are none.
   */
  serve(): Promise<void> | undefined {
    if (this.#nextPass === "requested") {
      this.#nextPass = "planned";
      const pass = this.#runAfter(this.#lastPass).finally(() => {
        if (this.#lastPass === pass) this.#lastPass = undefined;
      });
      this.#lastPass = pass;
    }
    return this.#lastPass;
  }

  async #runAfter(former: Promise<void> | undefined): Promise<void> {
    const { timeSlicer, sort, serve } = this.#options;
    await former;
    this.#nextPass = "none";
    for (const key of sort([...this.keys])) {
      while (timeSlicer.pause !== undefined) await timeSlicer.pause;
      if (this.keys.has(key)) timeSlicer.run(() => serve(key));
    }
  }
}
