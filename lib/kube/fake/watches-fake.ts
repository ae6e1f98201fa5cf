/** History and watches of the fake API server. */
import { KubeError, type WatchEvent, type WatchOptions } from "../client.ts";
import type { KubeObject } from "../objects.ts";
import { matchesList } from "./selectors-fake.ts";

/** One change of one object. `previous` is what was stored before. */
export interface HistoryEntry {
  readonly version: number;
  /** The object's kind, as "group/plural". */
  readonly typeKey: string;
  readonly object: KubeObject;
  readonly previous: KubeObject | undefined;
  readonly deleted: boolean;
}

interface Watch {
  readonly typeKey: string;
  readonly options: WatchOptions;
  readonly pending: WatchEvent<KubeObject>[];
  ended: boolean;
  error: KubeError | undefined;
  wake: () => void;
}

/** All changes since the last compaction, and the open watches. */
export class FakeWatches {
  readonly #watches = new Set<Watch>();
  readonly #muted = new Set<Watch>();
  #history: HistoryEntry[] = [];
  #compacted = 0;

  /** Number of open watches. */
  get open(): number {
    return this.#watches.size;
  }

  /** Adds a change, and sends it to the watches. */
  record(entry: HistoryEntry): void {
    this.#history.push(entry);
    for (const watch of this.#watches) push(watch, entry);
  }

  /** Deletes the history up to `version`. */
  compact(version: number): void {
    this.#compacted = version;
    this.#history = this.#history.filter((entry) => entry.version > version);
  }

  /** Sends a bookmark to every watch. */
  bookmark(resourceVersion: string): void {
    for (const watch of this.#watches) {
      watch.pending.push({ type: "BOOKMARK", resourceVersion });
      watch.wake();
    }
  }

  /** Silences the open watches: they get no more events, and don't end. */
  mute(): void {
    for (const watch of this.#watches) this.#muted.add(watch);
    this.#watches.clear();
  }

  /** Ends the watches that `mute` has silenced. */
  endMuted(error: KubeError): void {
    this.#end(this.#muted, error);
  }

  /** Ends every watch, with `error` if given. */
  end(error?: KubeError): void {
    this.#end(this.#watches, error);
  }

  #end(watches: Set<Watch>, error: KubeError | undefined): void {
    for (const watch of watches) {
      watch.ended = true;
      watch.error = error;
      // A reader that notices the end late must not get later events.
      watches.delete(watch);
      watch.wake();
    }
  }

  /**
   * Yields the changes after `options.resourceVersion`, until the watch is aborted or ended.
   *
   * @throws KubeError 410 if that version was compacted
   */
  async *events(typeKey: string, options: WatchOptions): AsyncGenerator<WatchEvent<KubeObject>> {
    const from = Number(options.resourceVersion);
    if (Number.isNaN(from)) {
      throw new KubeError({
        code: 400,
        reason: "BadRequest",
        message: `invalid resource version: ${options.resourceVersion}`,
      });
    }
    if (from < this.#compacted) {
      throw new KubeError({
        code: 410,
        reason: "Expired",
        message: `too old resource version: ${from} (${this.#compacted})`,
      });
    }
    const watch: Watch = {
      typeKey,
      options,
      pending: [],
      ended: false,
      error: undefined,
      wake: () => {},
    };
    for (const entry of this.#history) if (entry.version > from) push(watch, entry);
    const onAbort = (): void => {
      watch.ended = true;
      watch.wake();
    };
    options.signal.addEventListener("abort", onAbort);
    this.#watches.add(watch);
    options.onOpen?.();
    try {
      while (!options.signal.aborted) {
        const event = watch.pending.shift();
        if (event !== undefined) {
          yield event;
        } else if (watch.error !== undefined) {
          throw watch.error;
        } else if (watch.ended) {
          return;
        } else {
          await new Promise<void>((resolve) => {
            watch.wake = resolve;
          });
        }
      }
    } finally {
      this.#watches.delete(watch);
      options.signal.removeEventListener("abort", onAbort);
    }
  }
}

/**
 * Queues a change for a watch, if it concerns that watch. An object that no longer matches the
 * watch's selector is reported as "DELETED".
 */
function push(watch: Watch, entry: HistoryEntry): void {
  if (entry.typeKey !== watch.typeKey) return;
  const before = entry.previous !== undefined && matchesList(entry.previous, watch.options);
  const after = !entry.deleted && matchesList(entry.object, watch.options);
  if (!before && !after) return;
  const typeIfPresent = before ? "MODIFIED" : "ADDED";
  watch.pending.push({ type: after ? typeIfPresent : "DELETED", object: entry.object });
  watch.wake();
}
