import assert from "node:assert/strict";
import { join } from "node:path";
import type { Lab } from "../../../lab/lab.ts";
import { ClientProgram } from "../../../lab/observers/client-program.ts";
import { WITHIN } from "../../../lab/observers/observe.ts";

/** An answer, or with `end`, why the connection has ended. */
export interface ConversationEvent {
  readonly address: string;
  readonly end?: string;
}

/** More than can be on their way at one time. */
const ANSWERS = 10;

/** A busy TCP connection from the client to each of some VIPs. */
export class Conversations {
  readonly #program: ClientProgram<ConversationEvent>;
  readonly #addresses: readonly string[];

  private constructor(program: ClientProgram<ConversationEvent>, addresses: readonly string[]) {
    this.#program = program;
    this.#addresses = addresses;
  }

  /** Returns when all connections get answers. */
  static async open(lab: Lab, addresses: readonly string[]): Promise<Conversations> {
    const file = join(import.meta.dirname, "conversations-program.ts");
    const opened = new Conversations(await ClientProgram.start(lab, file, addresses), addresses);
    await opened.expectToContinue();
    return opened;
  }

  /** No connection has ended, and each gets further answers. */
  async expectToContinue(): Promise<void> {
    const from = this.#program.lines.length;
    await this.#program.until((lines) => {
      assert.deepEqual(this.#ends(), []);
      const answers = Object.groupBy(lines.slice(from), ({ address }) => address);
      return this.#addresses.every((address) => (answers[address]?.length ?? 0) >= ANSWERS);
    }, WITHIN.timeoutMs);
  }

  /** Each connection gets a reset. */
  async expectReset(): Promise<void> {
    const count = this.#addresses.length;
    await this.#program.until(() => this.#ends().length >= count, WITHIN.timeoutMs);
    assert.deepEqual(new Set(this.#ends().map(({ end }) => end)), new Set(["ECONNRESET"]));
  }

  async close(): Promise<void> {
    await this.#program.stop();
  }

  #ends(): ConversationEvent[] {
    return this.#program.lines.filter(({ end }) => end !== undefined);
  }
}
