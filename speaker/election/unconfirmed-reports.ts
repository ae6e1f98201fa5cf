/**
 * Keeps the guesses of an isolated node out of alerts, Events, and the failover history. Nothing
 * here affects what the election decides.
 *
 * A node that receives nothing declares all others down and takes their VIPs, in case it's the last
 * one alive. More often, its cable is out or the switch reboots. So these reports are _unconfirmed_
 * at first. When the isolation ends, those that are still true are confirmed.
 */

import type { Instant } from "../state-machine/machine.ts";
import type { ElectionOutput, NodeDown, TakeoverConfirmed } from "./election-protocol.ts";

/** Marks reports as unconfirmed during an isolation, and confirms them afterwards. */
export class UnconfirmedReports {
  /** By node: the report that it's down, and the time of that report. */
  readonly #downNodes = new Map<string, { readonly report: NodeDown; readonly at: Instant }>();
  /** By VIP: what to report if this node still leads it when the isolation ends. */
  readonly #takeovers = new Map<string, TakeoverConfirmed>();
  #wasIsolated = false;

  /** Returns the outputs to perform instead of those that the election has for one input. */
  filter(outputs: ElectionOutput[], isIsolated: boolean, now: Instant): ElectionOutput[] {
    if (!isIsolated && !this.#wasIsolated) return outputs;
    const filtered = outputs.map((output) => {
      this.#dropRefuted(output);
      return isIsolated ? this.#hold(output, now) : output;
    });
    if (isIsolated !== this.#wasIsolated) filtered.push({ kind: "isolation", isIsolated });
    this.#wasIsolated = isIsolated;
    return isIsolated ? filtered : [...filtered, ...this.#confirm(now)];
  }

  #hold(output: ElectionOutput, now: Instant): ElectionOutput {
    if (output.kind === "nodeDown") {
      this.#downNodes.set(output.node, { report: output, at: now });
      return { ...output, kind: "nodeMayBeDown" };
    }
    if (output.kind === "leads" && output.taken) {
      const { address, reason, previous } = output;
      this.#takeovers.set(address, { kind: "takeoverConfirmed", address, reason, previous });
      return { ...output, isUnconfirmed: true };
    }
    return output;
  }

  /** Forgets the report that this output shows to be no longer true, if there is one. */
  #dropRefuted(output: ElectionOutput): void {
    if (output.kind === "member" && output.state !== "down") this.#downNodes.delete(output.node);
    if (output.kind === "lost") this.#takeovers.delete(output.address);
  }

  #confirm(now: Instant): ElectionOutput[] {
    const downNodes = this.#downNodes
      .values()
      .map(({ report, at }) => ({ ...report, silentForMs: report.silentForMs + now - at }));
    const confirmed = [...downNodes, ...this.#takeovers.values()];
    this.#downNodes.clear();
    this.#takeovers.clear();
    return confirmed;
  }
}
