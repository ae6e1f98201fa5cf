/**
 * The Services that lack something that they request. After an *opening*, such as a freed IP or
 * port, each of them gets a turn in one *round*, before any other Service takes an IP or a port.
 *
 * A Service that can't use the opening takes nothing, and a round sends no request. Others wait at
 * most for the running round and the next one, so a tenant can't block them.
 */
import type { TimeSlicer } from "../../lib/runtime/time-slicer.ts";

export interface WaitingServicesOptions {
  readonly timeSlicer: TimeSlicer;
  /** Returns the keys in serving order. */
  readonly sort: (keys: readonly string[]) => readonly string[];
  /** Gives the Service what it can have now. */
  readonly serve: (key: string) => void;
}

export class WaitingServices {
  readonly keys = new Set<string>();
  readonly #options: WaitingServicesOptions;
  /** Whether there was an opening since the last round began, and a round is planned for it. */
  #nextPass: "none" | "requested" | "planned" = "none";
  /** The last round, until it ends. */
  #lastPass: Promise<void> | undefined;

  constructor(options: WaitingServicesOptions) {
    this.#options = options;
  }

  /** Call it when an IP or a port may have become available. */
  requestPass(): void {
    if (this.keys.size > 0 && this.#nextPass === "none") this.#nextPass = "requested";
  }

  /** Resolves when all have had a turn since the last opening. Undefined if they have already. */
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
