/**
 * Checks that the state which Herald reports for each Service matches what a client sees, and that
 * Herald stops writing to the API server once it has reacted to a fault.
 *
 * It reads the `Announced` condition, `doctor`, `status`, `services`, and the map's model, tries
 * each TCP and UDP port of each Service, and waits until all of this is true:
 *
 * - If the client fails on a Service, nothing says that it works. If the client is served, nothing
 *   says that it's down.
 * - `doctor` has the situation's `findings`, and no others but those that are `tolerated`.
 * - While the fault lasts, Herald writes nothing but its Lease for four seconds, and the nodes open
 *   at most one connection to the API server.
 * - The findings end within a minute after the fault is undone.
 *
 * At the end of a layer 2 situation, the files beside this one also judge the history:
 *
 * - The metric behind `HeraldNodeDead` names a node that lost power.
 * - That metric and Events name no other node, unless it's in the situation's `mayBeNamedDead`.
 * - The map shows a failover only if the client's neighbor cache changed to that node. That isn't
 *   judged for a VIP behind a MAC address that no node has.
 * - If a leader lost power, the map shows a failover, and an Event names another node.
 *
 * For mistakes and in the tests of `doctor`, promtool applies the chart's alerts to Herald's
 * metrics. `HeraldServiceDown` must fire for exactly the Services with an error.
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

/**
 * The time that Herald gets to stop reporting a problem after its cause has ended. Herald promises
 * one minute.
 */
const GONE_MS = 60_000;
/** The time for Herald to notice a fault, report it, and stop writing to the API server. */
const SETTLE_MS = 90_000;
const INTERVAL_MS = 700;

/** What a check expects Herald to report, and from which host it connects to the Services. */
export interface CheckOptions extends ExpectedState {
  /** The host of the client, if it isn't the nodes' gateway. */
  readonly client?: string | undefined;
}

/**
 * Compares Herald's reports (Service conditions, the kubectl plugin, and the live map) with real
 * connections of a client in a lab. The lab's API server must run with the flags of `auditArgs`.
 */
export class Checker {
  readonly #lab: Lab;
  readonly #stateReader: ClientProgram<ReportedState>;
  readonly #traffic: ApiTraffic;

  private constructor(lab: Lab, reader: ClientProgram<ReportedState>, traffic: ApiTraffic) {
    this.#lab = lab;
    this.#stateReader = reader;
    this.#traffic = traffic;
  }

  /** Starts the checker for a lab in which Herald is running. Call it only once for each lab. */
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
   * Waits, while a fault lasts, until Herald's reported state is right and Herald has stopped
   * writing to the API server. It first asks Herald for new connection tests, because the next
   * regular ones can be a minute away.
   *
   * @throws Error with everything that is still wrong after the timeout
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
   * Waits, after a fault has ended, until Herald's reported state is right again. Unlike
   * `expectSettled`, it doesn't ask for new connection tests, so Herald must notice the recovery by
   * itself.
   *
   * @throws Error with everything that is still wrong after a minute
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
      // Reading the reported state costs more CPU time than counting API requests. So it's skipped
      // while Herald still writes, except in the last attempt.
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
