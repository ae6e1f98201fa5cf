/** Follows since when, and why, the page's data isn't current. */
import { KubeError } from "../../lib/kube/client.ts";
import type { LiveSnapshot } from "../cluster/live-snapshot.ts";
import { adviceFor } from "../cluster/read-snapshot.ts";
import type { Offline } from "./model/page-report.ts";

const NO_ANSWER =
  "The API server doesn't answer, or a login is waiting for you in the terminal. " +
  "The page recovers by itself.";

/** Receives the news of a `LiveSnapshot`, which isn't connected at first. */
export class Outage {
  #since: string | undefined;
  /** The last failure, if the API server has refused the user. */
  #refusal: KubeError | undefined;

  /** @param now RFC 3339 */
  constructor(now: string) {
    this.#since = now;
  }

  update({ isConnected, currentAt }: Pick<LiveSnapshot, "isConnected" | "currentAt">): void {
    this.#since = isConnected ? undefined : (this.#since ?? currentAt);
    if (isConnected) this.#refusal = undefined;
  }

  addError(error: unknown): void {
    const isRefusal = error instanceof KubeError && (error.code === 401 || error.code === 403);
    // Keep the first refusal, or the text would change with each kind that the user can't watch.
    if (!isRefusal) this.#refusal = undefined;
    else if (this.#refusal?.code !== error.code) this.#refusal = error;
  }

  /** A number that changes whenever the cause does. */
  get version(): number {
    return this.#refusal?.code ?? 0;
  }

  /** Undefined while the snapshot is connected. */
  get current(): Offline | undefined {
    if (this.#since === undefined) return undefined;
    const why = this.#refusal === undefined ? NO_ANSWER : adviceFor(this.#refusal);
    return { since: this.#since, why };
  }
}
