/**
 * The Services that lack something that they request. After an *opening*, such as a freed IP or
 * port, each of them gets a turn in one *round*, before any other Service takes an IP or a port.
 *
 * A Service that can't use the opening takes nothing, and a round sends no request. Others wait at
 * most for the running round and the next one, so a tenant can't block them.
 */
import type { Turns } from "../../lib/runtime/turns.ts";

export interface WaitingLineOptions {
  readonly turns: Turns;
  /** Returns the keys in serving order. */
  readonly sort: (keys: readonly string[]) => readonly string[];
  /** Gives the Service what it can have now. */
  readonly serve: (key: string) => void;
}

export class WaitingLine {
  readonly keys = new Set<string>();
  readonly #options: WaitingLineOptions;
  /** Whether there was an opening since the last round began, and a round is planned for it. */
  #opening: "none" | "noted" | "planned" = "none";
  /** The last round, until it ends. */
  #round: Promise<void> | undefined;

  constructor(options: WaitingLineOptions) {
    this.#options = options;
  }

  /** Call it when an IP or a port may have become available. */
  noteOpening(): void {
    if (this.keys.size > 0 && this.#opening === "none") this.#opening = "noted";
  }

  /** Resolves when all have had a turn since the last opening. Undefined if they have already. */
  serve(): Promise<void> | undefined {
    if (this.#opening === "noted") {
      this.#opening = "planned";
      const round = this.#runAfter(this.#round).finally(() => {
        if (this.#round === round) this.#round = undefined;
      });
      this.#round = round;
    }
    return this.#round;
  }

  async #runAfter(former: Promise<void> | undefined): Promise<void> {
    const { turns, sort, serve } = this.#options;
    await former;
    this.#opening = "none";
    for (const key of sort([...this.keys])) {
      while (turns.pause !== undefined) await turns.pause;
      if (this.keys.has(key)) turns.run(() => serve(key));
    }
  }
}
