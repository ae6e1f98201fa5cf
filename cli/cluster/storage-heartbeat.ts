/**
 * Finds out whether the API server still answers requests. One whose etcd hangs answers pings, and
 * keeps its watches open, so that outdated objects would look current.
 */
import { isThrottled, type KubeClient, KubeError } from "../../lib/kube/client.ts";
import { pods } from "../../lib/kube/objects.ts";
import type { Clock, Timer } from "../../lib/runtime/clock.ts";

/** Time between two reads. They overlap, so a slow API server answers as often as a fast one. */
const INTERVAL_MS = 1_000;
/** The longest time without an answer. With the page's own delay, it must stay below 10 seconds. */
const SILENCE_MS = 8_500;
/** A read ends after this time, which limits how many wait at once. */
const TIMEOUT_MS = 30_000;

/** What a `StorageHeartbeat` needs. */
export interface StorageHeartbeatOptions {
  readonly client: Pick<KubeClient, "list">;
  readonly clock: Clock;
  /** A namespace in which the user may list pods. */
  readonly namespace: string;
  /** Called when `isAlive` has changed. */
  readonly onChange: () => void;
}

/** Reads an empty list again and again, for which the API server has to ask etcd. */
export class StorageHeartbeat {
  readonly #options: StorageHeartbeatOptions;
  readonly #reads = new Set<AbortController>();
  #next: Timer | undefined;
  #deadline: Timer | undefined;
  #isAlive = true;
  #answeredWallMs = 0;

  constructor(options: StorageHeartbeatOptions) {
    this.#options = options;
  }

  /** False while the API server has answered no read for too long. */
  get isAlive(): boolean {
    return this.#isAlive;
  }

  /** When the last read that got an answer was sent (Unix milliseconds). */
  get answeredWallMs(): number {
    return this.#answeredWallMs;
  }

  start(): void {
    this.#answered(this.#options.clock.wallMs());
    this.#scheduleRead();
  }

  stop(): void {
    this.#next?.cancel();
    this.#deadline?.cancel();
    for (const read of this.#reads) read.abort();
  }

  #scheduleRead(): void {
    this.#next = this.#options.clock.after(INTERVAL_MS, () => {
      this.#scheduleRead();
      void this.#read();
    });
  }

  async #read(): Promise<void> {
    const { client, clock, namespace } = this.#options;
    const read = new AbortController();
    const timeout = clock.after(TIMEOUT_MS, () => read.abort());
    this.#reads.add(read);
    const sentWallMs = clock.wallMs();
    const options = { namespace, fieldSelector: "metadata.name=-", signal: read.signal };
    const isAnswered = await client.list(pods, options).then(() => true, isRefusal);
    this.#reads.delete(read);
    timeout.cancel();
    if (isAnswered && !read.signal.aborted) this.#answered(sentWallMs);
  }

  #answered(sentWallMs: number): void {
    this.#answeredWallMs = sentWallMs;
    this.#deadline?.cancel();
    this.#deadline = this.#options.clock.after(SILENCE_MS, () => this.#set(false));
    this.#set(true);
  }

  #set(isAlive: boolean): void {
    if (isAlive === this.#isAlive) return;
    this.#isAlive = isAlive;
    this.#options.onChange();
  }
}

/**
 * A refusal says nothing against the watches, whose own errors count. Throttling does: it's how an
 * API server answers once hanging requests have filled its queues.
 */
function isRefusal(error: unknown): boolean {
  if (isThrottled(error)) return false;
  return error instanceof KubeError && error.code >= 400 && error.code < 500;
}
