/** The live page in a real browser, used as a person uses it. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { CONTROL_HOST } from "../cluster/hosts.ts";
import { nsenterArgv } from "../cluster/processes.ts";
import { labFolder } from "../cluster/state.ts";
import { eventually } from "../eventually.ts";
import type { Lab } from "../lab.ts";
import { CHECKOUT, NODE } from "../programs.ts";
import { Browser } from "./browser.ts";

export { whyNoBrowser } from "./browser.ts";

const WITHIN = { timeoutMs: 60_000, intervalMs: 50 };
const KEY_CODES = { Tab: 9, Enter: 13, Escape: 27, ArrowRight: 39, "/": 191 } as const;

/** Controls the page of `kubectl herald ui` in a headless browser, for tests. */
export class LivePage {
  readonly #browser: Browser;
  readonly #stopServer: () => Promise<unknown>;
  /** The process of `kubectl herald ui`. Undefined if the server is in this process. */
  readonly plugin: ChildProcess | undefined;

  private constructor(browser: Browser, stopServer: () => Promise<unknown>, plugin?: ChildProcess) {
    this.#browser = browser;
    this.#stopServer = stopServer;
    this.plugin = plugin;
  }

  /** Runs `kubectl herald ui` on the control host of a lab, and opens its page there. */
  static open(lab: Lab): Promise<LivePage> {
    const program = join(process.env["HERALD_DIST"] ?? join(CHECKOUT, "dist"), "kubectl-herald");
    const { kubeconfig } = labFolder(lab.name);
    return LivePage.openPlugin({ program, kubeconfig }, lab.namespace(CONTROL_HOST));
  }

  /**
   * Runs `ui` of a built plugin, and opens its page.
   *
   * @param namespace the full name of a network namespace; by default, this process's
   */
  static async openPlugin(
    { program, kubeconfig }: { readonly program: string; readonly kubeconfig: string },
    namespace?: string,
  ): Promise<LivePage> {
    const argv = [NODE, program, "ui", `--kubeconfig=${kubeconfig}`];
    const [file = "", ...args] =
      namespace === undefined ? argv : ["nsenter", ...nsenterArgv(namespace, argv)];
    const plugin = spawn(file, args, { stdio: ["ignore", "pipe", "inherit"] });
    const ended = once(plugin, "exit");
    const [output] = (await once(plugin.stdout, "data", {
      signal: AbortSignal.timeout(60_000),
    })) as [Buffer];
    const url = /http:\S+/.exec(output.toString())?.[0];
    if (url === undefined) throw new Error(`kubectl herald ui printed no address: ${output}`);
    const stop = (): Promise<unknown> => {
      // Unlike SIGTERM, this also ends a suspended process.
      plugin.kill("SIGKILL");
      return ended;
    };
    return new LivePage(await Browser.open(namespace, url), stop, plugin);
  }

  /** Opens the page of a server in this process. `close` also closes the server. */
  static async openServer(server: {
    readonly url: string;
    close(): Promise<void>;
  }): Promise<LivePage> {
    return new LivePage(await Browser.open(undefined, server.url), () => server.close());
  }

  /** The text that a user sees in an element, or "" if there is none. */
  async text(selector = "body"): Promise<string> {
    return String(await this.evaluate(`${query(selector)}?.innerText ?? ""`));
  }

  /** The text of the problems, with everything unfolded. */
  async problems(): Promise<string> {
    await eventually(
      async () => {
        const clicked = await this.evaluate(`{
          document.querySelectorAll(".problems details").forEach((each) => (each.open = true));
          [...document.querySelectorAll(".problems .more")]
            .filter(({ textContent }) => textContent.includes("more"))
            .map((button) => button.click()).length;
        }`);
        assert.equal(clicked, 0);
      },
      { ...WITHIN, what: "all problems to be shown" },
    );
    return this.text(".problems");
  }

  /** The number of elements that match a CSS selector. */
  async count(selector: string): Promise<number> {
    return Number(
      await this.evaluate(`document.querySelectorAll(${JSON.stringify(selector)}).length`),
    );
  }

  /** Evaluates a JavaScript expression in the page, and returns its value. */
  evaluate(expression: string): Promise<unknown> {
    return this.#browser.evaluate(expression);
  }

  /** Waits until an element matches the CSS selector. */
  async waitFor(selector: string): Promise<void> {
    await eventually(async () => assert.ok(await this.count(selector), await this.text()), {
      ...WITHIN,
      what: selector,
    });
  }

  async click(selector: string): Promise<void> {
    await this.waitFor(selector);
    await this.evaluate(`${query(selector)}.click()`);
  }

  /** Loads the page again, and waits until it has drawn a report. */
  async reload(): Promise<void> {
    await this.evaluate('document.body.id = "former"');
    await this.#browser.send("Page.reload");
    await this.waitFor("body:not(#former) .headline");
  }

  /** Presses and releases a key. */
  async press(key: keyof typeof KEY_CODES): Promise<void> {
    const event = { key, windowsVirtualKeyCode: KEY_CODES[key] };
    const text = key === "Enter" ? "\r" : "";
    await this.#browser.send("Input.dispatchKeyEvent", { ...event, type: "keyDown", text });
    await this.#browser.send("Input.dispatchKeyEvent", { ...event, type: "keyUp" });
  }

  /** Types into the element with the focus. */
  async type(text: string): Promise<void> {
    await this.#browser.send("Input.insertText", { text });
  }

  /**
   * Sets the size of the window in CSS pixels.
   *
   * @param scale device pixels per CSS pixel
   */
  async resize(width: number, height: number, scale = 1): Promise<void> {
    const metrics = { width, height, deviceScaleFactor: scale, mobile: false };
    await this.#browser.send("Emulation.setDeviceMetricsOverride", metrics);
  }

  /** Sets a media feature, such as `prefers-color-scheme`, and resets the others. */
  async prefer(name: string, value: string): Promise<void> {
    await this.#browser.send("Emulation.setEmulatedMedia", { features: [{ name, value }] });
  }

  /** Writes a PNG of the window. */
  async saveScreenshot(path: string): Promise<void> {
    const { data } = await this.#browser.send("Page.captureScreenshot");
    writeFileSync(path, Buffer.from(String(data), "base64"));
  }

  /** Closes the browser and the server, and returns the errors that the browser reported. */
  async close(): Promise<readonly string[]> {
    await this.#browser.close();
    await this.#stopServer();
    return this.#browser.errors;
  }
}

function query(selector: string): string {
  return `document.querySelector(${JSON.stringify(selector)})`;
}
