/** The fake of `interfaces.ts`: tests set the interfaces. */

import type { InterfaceMonitor, Link } from "./interfaces.ts";

/** An `InterfaceMonitor` whose interfaces a test sets, without netlink. */
export class FakeInterfaceMonitor implements InterfaceMonitor {
  readonly fd = -900;
  #known: readonly Link[];
  #next: readonly Link[];

  constructor(links: readonly Link[]) {
    this.#known = links;
    this.#next = links;
  }

  /** Sets the interfaces. `links` returns them after the next `update` or `refresh`. */
  set(links: readonly Link[]): void {
    this.#next = links;
  }

  /** Whether an update would change anything. If so, `fd` is readable. */
  get hasChanges(): boolean {
    return this.#known !== this.#next;
  }

  links(): readonly Link[] {
    return this.#known;
  }

  update(): boolean {
    const changed = this.hasChanges;
    this.#known = this.#next;
    return changed;
  }

  refresh(): void {
    this.#known = this.#next;
  }

  close(): void {}
}
