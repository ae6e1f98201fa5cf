/** Runs `npm start` as a user does. */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";
import { poll } from "../poll.ts";
import { CHECKOUT } from "../programs.ts";

/** A running `npm start`, whose output a test or the recording can wait for. */
export class NpmStart {
  /** Standard output and standard error so far. */
  output = "";
  /** The exit code. It resolves when no process has the output open any more. */
  readonly ended: Promise<number | null>;
  readonly #child: ChildProcess;

  /** Starts the command, which must end with `npm start` and its arguments. */
  constructor(command: readonly [string, ...string[]], environment: NodeJS.ProcessEnv = {}) {
    const [program, ...args] = command;
    this.#child = spawn(program, args, {
      cwd: CHECKOUT,
      // The command gets its own process group, as in a terminal, so that Ctrl+C can be simulated.
      detached: true,
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...process.env, FORCE_COLOR: "0", ...environment },
    });
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream?.setEncoding("utf8").on("data", (text: string) => (this.output += text));
    }
    this.ended = once(this.#child, "close").then(([code]) => code as number | null);
  }

  /**
   * Waits until the output matches, and returns the match.
   *
   * @throws Error with the output if the command ends before, or after ten minutes.
   */
  waitFor(pattern: RegExp): Promise<string> {
    const match = (): string | undefined => {
      const found = pattern.exec(this.output)?.[0];
      if (found !== undefined || this.#isRunning()) return found;
      throw new Error(`npm start ended without ${pattern}:\n${this.output}`);
    };
    return poll(match, { timeoutMs: 600_000, what: `npm start to print ${pattern}` });
  }

  /** Waits for the path of the script that a user sources to get the playground's `kubectl`. */
  environmentScript(): Promise<string> {
    return this.waitFor(/(?<=^ {2}\. ).*env$/m);
  }

  /**
   * Runs a shell command with the playground's `kubectl`, and returns its output.
   *
   * @throws Error if it fails.
   */
  async inOtherTerminal(command: string): Promise<string> {
    const script = await this.environmentScript();
    const { stdout } = await promisify(execFile)("sh", ["-c", `. ${script} && ${command}`]);
    return stdout;
  }

  /** Presses Ctrl+C, and waits for the end. */
  async interrupt(): Promise<void> {
    const { pid } = this.#child;
    if (pid !== undefined && this.#isRunning()) process.kill(-pid, "SIGINT");
    await this.ended;
  }

  #isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }
}
