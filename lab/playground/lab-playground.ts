/** What the buttons and the chart of the live page do on the lab. */
import type { Playground, PlaygroundState } from "../../cli/page/model/playground.ts";
import type { Lab } from "../lab.ts";
import type { Client } from "./client.ts";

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

  /** One change at a time, however fast the user clicks. */
  #serialize(change: () => Promise<void>): Promise<void> {
    const done = this.#lastChange.then(change);
    this.#lastChange = done.catch(() => undefined);
    return done;
  }
}
