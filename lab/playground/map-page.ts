/** The playground's live map in a browser. */
import type { Browser } from "../observers/browser.ts";
import { WITHIN } from "../observers/observe.ts";
import { poll } from "../poll.ts";

/** What the map shows in the box of one node. */
export interface NodeBox {
  readonly name: string;
  readonly state: "up" | "down";
  /** The VIPs from the layer 2 pool that the node leads. */
  readonly vips: readonly string[];
}

const WEB = "172.20.255.200";

/** Reads the nodes from the playground's live map in a browser, and presses their buttons. */
export class MapPage {
  readonly #browser: Browser;

  constructor(browser: Browser) {
    this.#browser = browser;
  }

  async nodes(): Promise<NodeBox[]> {
    const boxes = await this.#browser.evaluate(`
      [...document.querySelectorAll("[data-node][data-state]")].map((box) => ({
        name: box.dataset.node,
        state: box.dataset.state,
        vips: [...box.querySelectorAll("[data-vip^='172.20.']")].map((chip) => chip.dataset.vip),
      }))`);
    return (boxes ?? []) as NodeBox[];
  }

  /** The entries under Failovers that are no handovers, each with its time. */
  async failovers(): Promise<string[]> {
    await this.#browser.evaluate(`{
      const more = document.querySelector(".timeline > .more");
      if (more?.textContent.includes("more")) more.click();
    }`);
    return (await this.#browser.evaluate(
      '[...document.querySelectorAll(".incident.error summary")].map((each) => each.textContent)',
    )) as string[];
  }

  /** Waits until all nodes are up, and returns the one with the VIP that the client uses. */
  waitForLeader(): Promise<NodeBox> {
    const leader = async (): Promise<NodeBox | false | undefined> => {
      const nodes = await this.nodes();
      const areUp = nodes.every(({ state }) => state === "up");
      return areUp && nodes.find(({ vips }) => vips.includes(WEB));
    };
    return poll(leader, { ...WITHIN, what: "all nodes to be up on the map" });
  }

  /** Waits until the node has this button, and clicks it. */
  async press(node: string, text: "Pull the plug" | "Plug it in"): Promise<void> {
    const click = `{
      const button = [...document.querySelectorAll("[data-node=${node}] button:enabled")]
        .find(({ textContent }) => textContent.includes("${text}"));
      button?.focus();
      button?.click();
      button !== undefined;
    }`;
    await poll(() => this.#browser.evaluate(click), { ...WITHIN, what: `the button "${text}"` });
  }
}
