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
import {
  type ExpectedState,
  checkApiTraffic,
  checkReportedState,
  type ServedShare,
  type ReportedState,
} from "./checks.ts";

/** Herald promises that a finding is gone within this time after its cause. */
const GONE_MS = 60_000;
/** Time for Herald to notice a fault, to say so, and to become quiet. */
const SETTLE_MS = 90_000;
const INTERVAL_MS = 700;

/** What to expect, and where the client is. */
export interface CheckOptions extends ExpectedState {
  /** The host of the client, if it isn't the nodes' gateway. */
  readonly client?: string | undefined;
}

export class Checker {
  readonly #lab: Lab;
  readonly #stateReader: ClientProgram<ReportedState>;
  readonly #traffic: ApiTraffic;

  private constructor(lab: Lab, reader: ClientProgram<ReportedState>, traffic: ApiTraffic) {
    this.#lab = lab;
    this.#stateReader = reader;
    this.#traffic = traffic;
  }

  /** Call it once for each lab, in which Herald is running. */
  static async start(lab: Lab): Promise<Checker> {
    const reader = await ClientProgram.start<ReportedState>(
      lab,
      join(import.meta.dirname, "reported-state-program.ts"),
      [labFolder(lab.name).kubeconfig],
      lab.namespace(CONTROL_HOST),
    );
    return new Checker(lab, reader, await ApiTraffic.start(lab));
  }

  async stop(): Promise<void> {
    await this.#stateReader.stop();
  }

  /**
   * While a fault lasts: waits until Herald's word is right, and Herald is quiet. It first asks for
   * new connection tests, because the next regular ones can be a minute away.
   *
   * @throws Error with all that is still wrong after the timeout
   */
  async expectSettled(check: CheckOptions): Promise<ReportedState> {
    await this.#stateReader.ask(true);
    await this.#traffic.reset();
    const checkQuiet = async (): Promise<string[]> => {
      const traffic = await this.#traffic.read();
      return traffic === undefined ? ["It's too early to tell"] : checkApiTraffic(traffic);
    };
    return this.#until(check, { timeoutMs: SETTLE_MS, what: "Herald to settle" }, checkQuiet);
  }

  /**
   * After a fault: waits until Herald's word is right again. Herald gets no help to notice.
   *
   * @throws Error with all that is still wrong after a minute
   */
  expectRecovered(check: CheckOptions): Promise<ReportedState> {
    return this.#until(check, { timeoutMs: GONE_MS, what: "the findings to end" }, async () => []);
  }

  async #until(
    check: CheckOptions,
    wait: { readonly timeoutMs: number; readonly what: string },
    checkQuiet: () => Promise<string[]>,
  ): Promise<ReportedState> {
    const program = join(import.meta.dirname, "probe-program.ts");
    const namespace = namespaceOf(this.#lab.name, check.client ?? CLIENT);
    const probe = await ClientProgram.start<ServedShare[]>(this.#lab, program, [], namespace);
    const deadline = performance.now() + wait.timeoutMs;
    const checkOnce = async (): Promise<ReportedState> => {
      const busy = await checkQuiet();
      // Reading the word costs more, so it waits for the quiet, or for the last attempt.
      assert.ok(busy.length === 0 || performance.now() > deadline, busy.join("\n"));

      const reported = await this.#stateReader.ask(false);
      const results = await probe.ask(reported.services.map(({ targets }) => targets));
      const served = new Map(
        reported.services.map(({ service }, i) => [service, results[i] ?? "none"]),
      );
      const wrong = [...checkReportedState(reported, served, check), ...busy];
      assert.ok(wrong.length === 0, `\n${wrong.join("\n")}`);
      return reported;
    };
    try {
      return await eventually(checkOnce, { ...wait, intervalMs: INTERVAL_MS });
    } finally {
      await probe.stop();
    }
  }
}
