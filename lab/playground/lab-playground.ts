/** What the buttons and the chart of the live page do on the lab. */
import type { Playground, PlaygroundState } from "../../cli/page/model/playground.ts";
import type { Lab } from "../lab.ts";
import type { Client } from "./client.ts";

/**
 * Lets the live page turn the lab's nodes off and on, and show the results of the client's
 * requests.
 */
export class LabPlayground implements Playground {
  readonly #lab: Lab;
  readonly #client: Client;
  readonly #unplugged = new Set<string>();
  #lastChange: Promise<void> = Promise.resolve();

  constructor(lab: Lab, client: Client) {
    this.#lab = lab;
    this.#client = client;
  }

  unplug(node: string): Promise<void> {
    return this.#serialize(async () => {
      await this.#lab.powerOff(node);
      this.#unplugged.add(node);
    });
  }

  plugIn(node: string): Promise<void> {
    return this.#serialize(async () => {
      await this.#lab.restore(node);
      this.#unplugged.delete(node);
    });
  }

  state(): PlaygroundState {
    return { unplugged: [...this.#unplugged], requests: this.#client.buckets() };
  }

  /** Runs a change after all earlier ones have ended, however fast the user clicks. */
  #serialize(change: () => Promise<void>): Promise<void> {
    const done = this.#lastChange.then(change);
    this.#lastChange = done.catch(() => undefined);
    return done;
  }
}
