import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { nsenterArgv } from "../cluster/processes.ts";
import { CLIENT, type Lab } from "../lab.ts";
import { NODE } from "../programs.ts";

/**
 * A Node.js program that a test runs on the lab's client, or in another network namespace. It has
 * its own process, so that the test's work doesn't delay it. The program must print one JSON value
 * per line, and end when its standard input ends.
 */
export class ClientProgram<Line> {
  /** The output so far. */
  readonly lines: Line[] = [];
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;

  private constructor(child: ChildProcess) {
    this.#child = child;
    const { stdout } = child;
    if (stdout === null) throw new Error("the program has no output to read");
    const read = createInterface({ input: stdout });
    read.on("line", (line) => this.lines.push(JSON.parse(line) as Line));
    this.#ended = once(read, "close");
  }

  /**
   * Starts the program (a file with its full path), by default on the client, and returns when it
   * has printed something.
   */
  static async start<Line>(
    lab: Lab,
    file: string,
    args: readonly string[],
    namespace = lab.namespace(CLIENT),
  ): Promise<ClientProgram<Line>> {
    const argv = nsenterArgv(namespace, [NODE, file, ...args]);
    const program = new ClientProgram<Line>(
      spawn("nsenter", argv, { stdio: ["pipe", "pipe", "inherit"] }),
    );
    await program.until(({ length }) => length > 0, 60_000);
    return program;
  }

  /**
   * Waits until the output meets a condition.
   *
   * @throws Error after the timeout in milliseconds
   */
  async until(done: (lines: readonly Line[]) => boolean, timeoutMs: number): Promise<void> {
    const end = performance.now() + timeoutMs;
    for (let begin = performance.now(); !done(this.lines); begin = performance.now()) {
      if (this.#child.exitCode !== null) {
        throw new Error(`the program on the client ended with ${this.#child.exitCode}`);
      }
      if (begin > end) {
        throw new Error(
          `waited ${timeoutMs / 1000} s for the program on the client; its last lines: ${this.lines
            .slice(-5)
            .map((line) => JSON.stringify(line))
            .join(" ")}`,
        );
      }
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  }

  /** Sends the program a line of JSON. */
  tell(message: unknown): void {
    this.#child.stdin?.write(`${JSON.stringify(message)}\n`);
  }

  /** Sends the program a line of JSON, and returns the next line of its output. */
  async ask(question: unknown): Promise<Line> {
    const { length } = this.lines;
    this.tell(question);
    await this.until((lines) => lines.length > length, 300_000);
    return this.lines.pop() as Line;
  }

  /** Stops the program, and returns all of its output. */
  async stop(): Promise<readonly Line[]> {
    this.#child.stdin?.end();
    await this.#ended;
    return this.lines;
  }
}
