/**
 * Checks that Herald's word about each Service is what a client sees, and that Herald becomes
 * quiet. The lab's API server needs `auditArgs`. docs/contributing/lab.md has the rules.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { CONTROL_HOST, namespaceOf } from "../../../lab/cluster/hosts.ts";
import { labFolder } from "../../../lab/cluster/state.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { ClientProgram } from "../../../lab/observers/client-program.ts";
import { ApiTraffic } from "./api-traffic.ts";
import { type Expected, judgeTraffic, judgeWord, type Served, type Word } from "./judge.ts";

/** Herald promises that a finding is gone within this time after its cause. */
const GONE_MS = 60_000;
/** Time for Herald to notice a fault, to say so, and to become quiet. */
const SETTLE_MS = 90_000;
const INTERVAL_MS = 700;

/** What to expect, and where the client is. */
export interface Check extends Expected {
  /** The host of the client, if it isn't the nodes' gateway. */
  readonly client?: string | undefined;
}

export class Checker {
  readonly #lab: Lab;
  readonly #word: ClientProgram<Word>;
  readonly #traffic: ApiTraffic;

  private constructor(lab: Lab, word: ClientProgram<Word>, traffic: ApiTraffic) {
    this.#lab = lab;
    this.#word = word;
    this.#traffic = traffic;
  }

  /** Call it once for each lab, in which Herald is running. */
  static async start(lab: Lab): Promise<Checker> {
    const word = await ClientProgram.start<Word>(
      lab,
      join(import.meta.dirname, "word-program.ts"),
      [labFolder(lab.name).kubeconfig],
      lab.namespace(CONTROL_HOST),
    );
    return new Checker(lab, word, await ApiTraffic.start(lab));
  }

  async stop(): Promise<void> {
    await this.#word.stop();
  }

  /**
   * While a fault lasts: waits until Herald's word is right, and Herald is quiet. It first asks for
   * new connection tests, because the next regular ones can be a minute away.
   *
   * @throws Error with all that is still wrong after the timeout
   */
  async expectSettled(check: Check): Promise<Word> {
    await this.#word.ask(true);
    await this.#traffic.reset();
    const judgeQuiet = async (): Promise<string[]> => {
      const traffic = await this.#traffic.read();
      return traffic === undefined ? ["It's too early to tell"] : judgeTraffic(traffic);
    };
    return this.#until(check, { timeoutMs: SETTLE_MS, what: "Herald to settle" }, judgeQuiet);
  }

  /**
   * After a fault: waits until Herald's word is right again. Herald gets no help to notice.
   *
   * @throws Error with all that is still wrong after a minute
   */
  expectRecovered(check: Check): Promise<Word> {
    return this.#until(check, { timeoutMs: GONE_MS, what: "the findings to end" }, async () => []);
  }

  async #until(
    check: Check,
    wait: { readonly timeoutMs: number; readonly what: string },
    judgeQuiet: () => Promise<string[]>,
  ): Promise<Word> {
    const program = join(import.meta.dirname, "probe-program.ts");
    const namespace = namespaceOf(this.#lab.name, check.client ?? CLIENT);
    const probe = await ClientProgram.start<Served[]>(this.#lab, program, [], namespace);
    const deadline = performance.now() + wait.timeoutMs;
    const judge = async (): Promise<Word> => {
      const busy = await judgeQuiet();
      // Reading the word costs more, so it waits for the quiet, or for the last attempt.
      assert.ok(busy.length === 0 || performance.now() > deadline, busy.join("\n"));

      const word = await this.#word.ask(false);
      const results = await probe.ask(word.services.map(({ targets }) => targets));
      const served = new Map(
        word.services.map(({ service }, i) => [service, results[i] ?? "none"]),
      );
      const wrong = [...judgeWord(word, served, check), ...busy];
      assert.ok(wrong.length === 0, `\n${wrong.join("\n")}`);
      return word;
    };
    try {
      return await eventually(judge, { ...wait, intervalMs: INTERVAL_MS });
    } finally {
      await probe.stop();
    }
  }
}
