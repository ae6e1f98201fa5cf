/** Keeps the nftables rules of one feature (draining or ping) and one IP family in the kernel. */

import { messageOf } from "../../../lib/error-message.ts";
import type { IpFamily } from "../../../lib/net/ip-address.ts";
import type { Clock, Timer } from "../../../lib/runtime/clock.ts";
import { shorten } from "../../../lib/shorten.ts";
import type { Nftables } from "./nftables.ts";

/**
 * The rules are written again after this time (milliseconds). The write renews the elements before
 * they expire, restores the rules after `nft flush ruleset`, and is the retry after an error.
 */
export const REWRITE_MS = 5_000;
/** The length to which an error of `nft` is truncated, so that it fits in a SpeakerStatus. */
const MAX_ERROR_LENGTH = 200;

/** The dependencies of a `RuleReconciler`, and the IP family of its rules. */
export interface RuleReconcilerOptions {
  readonly clock: Clock;
  readonly nftables: Pick<Nftables, "apply">;
  readonly family: IpFamily;
  /** Called after each write. */
  readonly onWritten: () => void;
}

/** Applies one `nft` script whenever it changes, and again every `REWRITE_MS`. */
export class RuleReconciler {
  /** Why the last write failed. Undefined if it succeeded. */
  error: string | undefined;
  readonly #options: RuleReconcilerOptions;
  #script: string | undefined;
  #written: string | undefined;
  #timer: Timer | undefined;
  #isWriting = false;
  #isStopped = false;

  constructor(options: RuleReconcilerOptions) {
    this.#options = options;
  }

  /** Whether there are rules to keep, which is the case from the first call of `set`. */
  get isInUse(): boolean {
    return this.#script !== undefined;
  }

  /** Writes the script if it has changed: at once, or after the write that is under way. */
  set(script: string): void {
    this.#script = script;
    if (script !== this.#written) void this.#write();
  }

  /**
   * Stops writing. The rules stay in the kernel, where the next speaker takes them over, or their
   * elements expire.
   */
  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #write(): Promise<void> {
    if (this.#isWriting || this.#isStopped || this.#script === undefined) return;
    const { clock, nftables, family, onWritten } = this.#options;
    this.#timer?.cancel();
    this.#isWriting = true;
    this.#written = this.#script;
    this.error = await nftables.apply(family, this.#script).then(() => undefined, reasonOf);
    this.#isWriting = false;
    if (this.#isStopped) return;
    const waitMs = this.#script === this.#written ? REWRITE_MS : 0;
    this.#timer = clock.after(waitMs, () => void this.#write());
    onWritten();
  }
}

/** The first line of an error of `nft`, without the position in the script. */
function reasonOf(error: unknown): string {
  const [line = ""] = messageOf(error).split("\n");
  return shorten(line.replace(/^.*Error: /, ""), MAX_ERROR_LENGTH);
}
