/** A `World` for stories that must end the same with and without restarts of the controller. */
import type { Controller } from "../assignment/controller.ts";
import { CONDITION, World } from "./world-fake.ts";

/** A world whose controller can restart whenever the test has waited. */
export class Cluster extends World {
  #controller: Controller | undefined;
  readonly #restarts: boolean;

  constructor(restarts: boolean) {
    super();
    this.#restarts = restarts;
  }

  /** Lets a grace period pass, or this time. */
  async wait(ms = 40_000): Promise<void> {
    this.#controller ??= await this.lead();
    await this.settle(ms);
    if (this.#restarts) await this.withoutController(() => {});
  }

  async withoutController(change: () => void): Promise<void> {
    await this.#controller?.stop();
    change();
    this.#controller = await this.lead();
  }

  /** Gives the pool "lan" these addresses, and waits. */
  async lan(addresses: string | string[], spec: object = {}): Promise<void> {
    this.pool("lan", [addresses].flat(), spec);
    await this.wait();
  }

  annotate(name: string, annotations: Record<string, string>): void {
    this.change(name, ({ metadata }) => {
      metadata.annotations = { ...metadata.annotations, ...annotations };
    });
  }

  message(name: string): string | undefined {
    return this.get(name).status?.conditions?.find(({ type }) => type === CONDITION)?.message;
  }
}
