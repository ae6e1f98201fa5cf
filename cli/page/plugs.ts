/** Follows the power of the playground's nodes, so that a report shows a pulled plug at once. */
import type { Playground, PlaygroundState } from "./model/playground.ts";

/** A playground that also tells since when its nodes are off, and when that changes. */
export class Plugs implements Playground {
  readonly #playground: Playground;
  readonly #now: () => string;
  #unplugged = new Map<string, string>();
  #change = new AbortController();

  /** @param now returns the present time (RFC 3339) */
  constructor(playground: Playground, now: () => string) {
    this.#playground = playground;
    this.#now = now;
  }

  unplug(node: string): Promise<void> {
    return this.#playground.unplug(node).finally(() => this.#signalChange());
  }

  plugIn(node: string): Promise<void> {
    return this.#playground.plugIn(node).finally(() => this.#signalChange());
  }

  state(): PlaygroundState {
    return this.#playground.state();
  }

  /** The nodes without power, each with the time at which this method first found it so. */
  unplugged(): ReadonlyMap<string, string> {
    this.#unplugged = new Map(
      this.state().unplugged.map((node) => [node, this.#unplugged.get(node) ?? this.#now()]),
    );
    return this.#unplugged;
  }

  /** Is aborted when the next plug has been pulled or plugged in. */
  get nextChange(): AbortSignal {
    return this.#change.signal;
  }

  #signalChange(): void {
    this.#change.abort();
    this.#change = new AbortController();
  }
}
