import assert from "node:assert/strict";
import { join } from "node:path";
import { namespaceOf } from "../../../../lab/cluster/hosts.ts";
import { eventually } from "../../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../../lab/lab.ts";
import { ClientProgram } from "../../../../lab/observers/client-program.ts";
import type { Round } from "./connect-program.ts";

/** `keep`: for hours, as a router does. `flush`: never, as if each client were new. */
export type NeighborCache = "keep" | "flush";

/** The client counts as served after this number of rounds in a row without a failure. */
const STEADY_ROUNDS = 4;

/** A client that connects to VIPs continuously. */
export class Client {
  readonly #program: ClientProgram<Round>;

  private constructor(program: ClientProgram<Round>) {
    this.#program = program;
  }

  static async start(
    lab: Lab,
    vips: readonly string[],
    cache: NeighborCache,
    host = CLIENT,
  ): Promise<Client> {
    const file = join(import.meta.dirname, "connect-program.ts");
    return new Client(
      await ClientProgram.start(lab, file, [cache, ...vips], namespaceOf(lab.name, host)),
    );
  }

  /**
   * Waits until all VIPs are served. Only connections that start after this call count.
   *
   * @throws Error after the timeout.
   */
  async untilServed(timeoutMs: number): Promise<void> {
    const sinceMs = Date.now();
    const isOver = (): boolean => this.#roundsSince(sinceMs).length >= STEADY_ROUNDS;
    await this.#program.until(isOver, 60_000);
    await eventually(
      () => {
        const rounds = this.#program.lines.slice(-STEADY_ROUNDS);
        const unserved = new Set(rounds.flatMap((round) => round.unserved));
        assert.ok(unserved.size === 0, `no connection to ${[...unserved].join(", ")}`);
      },
      { timeoutMs, intervalMs: 100, what: "the client to be served" },
    );
  }

  /** For how long at least one VIP wasn't served since this Unix time, in ms. */
  outageMs(sinceMs: number): number {
    const failed = this.#roundsSince(sinceMs).filter(({ unserved }) => unserved.length > 0);
    return failed.reduce((sum, { startMs, endMs }) => sum + endMs - startMs, 0);
  }

  /** Time from this Unix time to the start of the last connection that failed, in ms, or 0. */
  lastFailureMs(sinceMs: number): number {
    const last = this.#roundsSince(sinceMs).findLast(({ unserved }) => unserved.length > 0);
    return last === undefined ? 0 : last.startMs - sinceMs;
  }

  async stop(): Promise<void> {
    await this.#program.stop();
  }

  #roundsSince(sinceMs: number): Round[] {
    return this.#program.lines.filter(({ startMs }) => startMs >= sinceMs);
  }
}
