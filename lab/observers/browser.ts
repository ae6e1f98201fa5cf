/**
 * Debian's Chromium in headless mode, on a host of a lab. It's controlled with the DevTools
 * protocol over two pipes.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { nsenterArgv } from "../cluster/processes.ts";

/** Why the tests with a browser must be skipped; undefined when they can run. */
export function whyNoBrowser(): string | undefined {
  return spawnSync("chromium", ["--version"]).error === undefined
    ? undefined
    : "needs Chromium: run 'scripts/setup all'";
}

type Parameters = Readonly<Record<string, unknown>>;
interface Message {
  readonly id?: number;
  readonly method?: string;
  readonly params?: unknown;
  readonly result?: Readonly<Record<string, unknown>>;
  readonly error?: { readonly message: string };
}

/** A browser with one page. */
export class Browser {
  /** Exceptions, and messages such as violations of the Content-Security-Policy. */
  readonly errors: string[] = [];
  readonly #child: ChildProcess;
  readonly #profile: string;
  readonly #commands: Writable;
  readonly #waiting = new Map<number, PromiseWithResolvers<Readonly<Record<string, unknown>>>>();
  #session: string | undefined;
  #lastId = 0;

  private constructor(child: ChildProcess, profile: string) {
    this.#child = child;
    this.#profile = profile;
    const [, , , commands, answers] = child.stdio;
    this.#commands = commands as Writable;
    let rest = "";
    (answers as Readable).setEncoding("utf8").on("data", (chunk: string) => {
      const messages = (rest + chunk).split("\0");
      rest = messages.pop() ?? "";
      for (const message of messages) this.#onMessage(JSON.parse(message) as Message);
    });
  }

  /**
   * Starts Chromium, and opens the URL in it.
   *
   * @param namespace the full name of a network namespace; by default, this process's
   */
  static async open(namespace: string | undefined, url: string): Promise<Browser> {
    const profile = mkdtempSync(join(tmpdir(), "herald-browser-"));
    const chromium = [
      "chromium",
      "--headless",
      "--no-sandbox",
      "--disable-gpu",
      "--hide-scrollbars",
      "--window-size=1100,900",
      "--disable-background-networking",
      `--user-data-dir=${profile}`,
      "--remote-debugging-pipe",
    ];
    const [command = "", ...args] =
      namespace === undefined ? chromium : ["nsenter", ...nsenterArgv(namespace, chromium)];
    const browser = new Browser(
      spawn(command, args, {
        stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"],
      }),
      profile,
    );
    const { targetId } = await browser.send("Target.createTarget", { url });
    const { sessionId } = await browser.send("Target.attachToTarget", { targetId, flatten: true });
    browser.#session = String(sessionId);
    for (const domain of ["Runtime", "Log"]) await browser.send(`${domain}.enable`);
    return browser;
  }

  /**
   * Sends a command of the DevTools protocol, and returns its result.
   *
   * @throws Error if the browser refuses it, or doesn't answer within 90 seconds
   */
  async send(method: string, params: Parameters = {}): Promise<Readonly<Record<string, unknown>>> {
    this.#lastId += 1;
    const id = this.#lastId;
    const answer = Promise.withResolvers<Readonly<Record<string, unknown>>>();
    this.#waiting.set(id, answer);
    const timer = setTimeout(
      () => answer.reject(new Error(`the browser doesn't answer ${method}`)),
      90_000,
    );
    this.#commands.write(`${JSON.stringify({ id, method, params, sessionId: this.#session })}\0`);
    return answer.promise.finally(() => clearTimeout(timer));
  }

  /** Evaluates a JavaScript expression in the page, and returns its value. */
  async evaluate(expression: string): Promise<unknown> {
    const { result } = await this.send("Runtime.evaluate", { expression, returnByValue: true });
    return (result as { value?: unknown }).value;
  }

  async close(): Promise<void> {
    const ended = once(this.#child, "exit");
    this.#session = undefined;
    void this.send("Browser.close").catch(() => undefined);
    await ended;
    rmSync(this.#profile, { recursive: true, force: true });
  }

  #onMessage({ id, method, params, result, error }: Message): void {
    if (method === "Runtime.exceptionThrown" || method === "Log.entryAdded") {
      this.errors.push(JSON.stringify(params));
    }
    const waiting = this.#waiting.get(id ?? 0);
    this.#waiting.delete(id ?? 0);
    if (error === undefined) waiting?.resolve(result ?? {});
    else waiting?.reject(new Error(error.message));
  }
}
