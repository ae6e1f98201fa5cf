/**
 * Shared memory in which one thread, the writer, shows that it is alive. The reader doesn't need a
 * reply, so it can tell a stuck thread from a busy one. The memory also contains the writer's
 * eventfd, which the reader needs before the first message.
 */

const NO_FD = -1;
/** Bytes: one 64-bit time, then the descriptor in 32 bits. */
const LENGTH = 12;

/** Shared by both threads. Pass its `buffer` to the worker. */
export class Heartbeat {
  readonly buffer: SharedArrayBuffer;
  readonly #time: BigInt64Array;
  readonly #wakeFd: Int32Array;

  /** A new heartbeat, or the one that another thread created. */
  constructor(buffer?: SharedArrayBuffer) {
    this.buffer = buffer ?? new SharedArrayBuffer(LENGTH);
    this.#time = new BigInt64Array(this.buffer, 0, 1);
    this.#wakeFd = new Int32Array(this.buffer, 8, 1);
    if (buffer === undefined) {
      Atomics.store(this.#wakeFd, 0, NO_FD);
      Atomics.store(this.#time, 0, process.hrtime.bigint());
    }
  }

  /** For the writer: an iteration of its loop has begun. */
  beat(): void {
    Atomics.store(this.#time, 0, process.hrtime.bigint());
  }

  /** Milliseconds since the last beat, or since the creation if there was none. */
  lastBeatAgoMs(): number {
    // All threads share the origin of hrtime.
    return Math.max(0, Number(process.hrtime.bigint() - Atomics.load(this.#time, 0)) / 1e6);
  }

  /** The writer's eventfd. Undefined until the writer has published it. */
  get wakeFd(): number | undefined {
    const fd = Atomics.load(this.#wakeFd, 0);
    return fd === NO_FD ? undefined : fd;
  }

  /** For the writer: publishes its eventfd. */
  setWakeFd(fd: number): void {
    Atomics.store(this.#wakeFd, 0, fd);
  }
}
