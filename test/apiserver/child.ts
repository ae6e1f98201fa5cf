/** Child processes that end with the test that started them. */
import { spawn, type ChildProcess } from "node:child_process";
import { existsSync, openSync, closeSync, readFileSync, readdirSync } from "node:fs";

/** With setpriv (util-linux), the kernel ends the child when its parent ends, even by SIGKILL. */
const SETPRIV = "/usr/bin/setpriv";
/** Time from SIGTERM to SIGKILL. */
const STOP_GRACE_MS = 5_000;
const PAUSE_POLL_MS = 5;
/** Number of log lines that an error quotes. */
const QUOTED_LOG_LINES = 12;

/** A child process of a test. Its output goes to a file, so that a full pipe never blocks it. */
export class Child {
  readonly #process: ChildProcess;
  readonly #name: string;
  readonly #logFile: string;
  readonly #ended: Promise<void>;
  readonly #killAtExit = (): void => void this.#process.kill("SIGKILL");

  /** Starts `program`. Its stdout and stderr are added to `logFile`. */
  constructor(options: {
    name: string;
    program: string;
    args: readonly string[];
    logFile: string;
  }) {
    this.#name = options.name;
    this.#logFile = options.logFile;
    const command = existsSync(SETPRIV)
      ? [SETPRIV, "--pdeathsig", "KILL", options.program]
      : [options.program];
    const log = openSync(options.logFile, "a");
    this.#process = spawn(command[0] ?? options.program, [...command.slice(1), ...options.args], {
      stdio: ["ignore", log, log],
    });
    closeSync(log);
    this.#ended = new Promise((resolve) => {
      this.#process.once("exit", () => resolve());
      this.#process.once("error", () => resolve());
    });
    process.once("exit", this.#killAtExit);
  }

  get running(): boolean {
    return (
      this.#process.pid !== undefined &&
      this.#process.exitCode === null &&
      this.#process.signalCode === null
    );
  }

  /** Creates an error that says `what` happened to the program, and quotes the end of its log. */
  failure(what: string): Error {
    const log = readFileSync(this.#logFile, "utf8")
      .trimEnd()
      .split("\n")
      .slice(-QUOTED_LOG_LINES)
      .join("\n");
    return new Error(`${this.#name} ${what}; the end of its log:\n${log}`);
  }

  /**
   * Pauses the program with SIGSTOP, and resolves when all its threads have stopped. Signals other
   * than SIGKILL then wait until `resume`.
   */
  async pause(): Promise<void> {
    this.#process.kill("SIGSTOP");
    const tasks = `/proc/${this.#process.pid}/task`;
    const isStill = (task: string): boolean =>
      /^State:\s+T/m.test(readFileSync(`${tasks}/${task}/status`, "utf8"));
    while (this.running && !readdirSync(tasks).every(isStill)) {
      await new Promise((resolve) => setTimeout(resolve, PAUSE_POLL_MS));
    }
  }

  /** Continues a paused program with SIGCONT. */
  resume(): void {
    this.#process.kill("SIGCONT");
  }

  /** Sends SIGTERM and later SIGKILL, or SIGKILL at once. Resolves when the program has exited. */
  async stop(options: { kill?: boolean } = {}): Promise<void> {
    if (this.running) this.#process.kill(options.kill === true ? "SIGKILL" : "SIGTERM");
    const timer = setTimeout(() => this.#process.kill("SIGKILL"), STOP_GRACE_MS);
    await this.#ended;
    clearTimeout(timer);
    process.off("exit", this.#killAtExit);
  }
}
