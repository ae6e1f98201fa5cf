/** `kubectl herald ui` on the control host of a lab, and its page in a real browser there. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { CONTROL_HOST } from "../cluster/hosts.ts";
import { nsenterArgv } from "../cluster/processes.ts";
import { labFolder } from "../cluster/state.ts";
import type { Lab } from "../lab.ts";
import { CHECKOUT, NODE } from "../programs.ts";
import { Browser } from "./browser.ts";

export { whyNoBrowser } from "./browser.ts";

/** The part of the page that the pictures show: problems, moves, pools, and nodes. */
const PICTURE = { x: 0, y: 0, width: 1100, height: 1200, scale: 1 } as const;

export class LivePage {
  readonly #command: ChildProcess;
  readonly #browser: Browser;
  readonly #pictures: string;

  private constructor(command: ChildProcess, browser: Browser, pictures: string) {
    this.#command = command;
    this.#browser = browser;
    this.#pictures = pictures;
  }

  static async open(lab: Lab): Promise<LivePage> {
    const namespace = lab.namespace(CONTROL_HOST);
    const program = join(process.env["HERALD_DIST"] ?? join(CHECKOUT, "dist"), "kubectl-herald");
    const command = spawn(
      "nsenter",
      nsenterArgv(namespace, [
        NODE,
        program,
        "ui",
        `--kubeconfig=${labFolder(lab.name).kubeconfig}`,
      ]),
      { stdio: ["ignore", "pipe", "inherit"] },
    );
    const [output] = (await once(command.stdout, "data", {
      signal: AbortSignal.timeout(60_000),
    })) as [Buffer];
    const url = /http:\S+/.exec(output.toString())?.[0];
    if (url === undefined) throw new Error(`kubectl herald ui printed no address: ${output}`);
    return new LivePage(
      command,
      await Browser.open(namespace, url),
      process.env["HERALD_PICTURES"] ?? lab.logFolder,
    );
  }

  /** The text that a user sees. */
  async text(): Promise<string> {
    return String(await this.evaluate("document.body.innerText"));
  }

  evaluate(expression: string): Promise<unknown> {
    return this.#browser.evaluate(expression);
  }

  async press(key: "Tab"): Promise<void> {
    for (const type of ["keyDown", "keyUp"]) {
      await this.#browser.send("Input.dispatchKeyEvent", {
        type,
        key,
        code: key,
        windowsVirtualKeyCode: 9,
      });
    }
  }

  /**
   * Writes live-page-SCHEME.png into the lab's logs, or into the directory HERALD_PICTURES. The
   * picture in the documentation comes from here.
   */
  async takePicture(scheme: "light" | "dark"): Promise<void> {
    await this.#browser.send("Emulation.setEmulatedMedia", {
      features: [{ name: "prefers-color-scheme", value: scheme }],
    });
    const { data } = await this.#browser.send("Page.captureScreenshot", {
      captureBeyondViewport: true,
      clip: PICTURE,
    });
    writeFileSync(
      join(this.#pictures, `live-page-${scheme}.png`),
      Buffer.from(String(data), "base64"),
    );
  }

  /** Returns the errors that the browser reported. */
  async close(): Promise<readonly string[]> {
    await this.#browser.close();
    const ended = once(this.#command, "exit");
    this.#command.kill();
    await ended;
    return this.#browser.errors;
  }
}
