/**
 * Shared memory in which one thread, the writer, shows that it is alive. The reader doesn't need a
 * reply, so it can tell a stuck thread from a busy one. The memory also contains the writer's
 * eventfd, which the reader needs before the first message.
 */

const NO_FD = -1;
/**
 * The size of the shared memory in bytes: the time of the last beat (64 bits), and the eventfd (32
 * bits).
 */
const LENGTH = 12;

/**
 * The time at which a thread last showed that it's alive. Create it in one thread, and pass its
 * `buffer` to the constructor in the other.
 */
export class Heartbeat {
  readonly buffer: SharedArrayBuffer;
  readonly #time: BigInt64Array;
  readonly #wakeFd: Int32Array;

  /** Creates a new heartbeat. With `buffer`, attaches to the one from another thread. */
  constructor(buffer?: SharedArrayBuffer) {
    this.buffer = buffer ?? new SharedArrayBuffer(LENGTH);
    this.#time = new BigInt64Array(this.buffer, 0, 1);
    this.#wakeFd = new Int32Array(this.buffer, 8, 1);
    if (buffer === undefined) {
      Atomics.store(this.#wakeFd, 0, NO_FD);
      Atomics.store(this.#time, 0, process.hrtime.bigint());
    }
  }

  /**
   * Records that the writing thread is alive now. That thread calls it in each iteration of its
   * loop.
   */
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

  /** Publishes the eventfd through which the other thread can wake the writing thread. */
  setWakeFd(fd: number): void {
    Atomics.store(this.#wakeFd, 0, fd);
  }
}
