/** Adds up the results of runs, and checks that every kind of event has happened. */

import type { FaultKind } from "./cluster-state.ts";
import type { RunResult } from "./run.ts";

const KINDS: readonly FaultKind[] = [
  "partition",
  "oneWay",
  "pause",
  "machinePause",
  "kill",
  "stop",
  "powerOff",
  "absent",
  "inbound",
  "busy",
  "replay",
  "flap",
  "port",
  "withdrawal",
  "loss",
  "apiAway",
  "apiHung",
  "apiLag",
  "clockStep",
  "rows",
];

/** The totals of several random runs, and the seeds that failed. */
export class Summary {
  readonly #counts = new Map<string, number>();
  readonly #failed: number[] = [];
  /** The seeds with a needless cut. */
  readonly #cut: number[] = [];
  readonly #tolerated: number;
  #longestOverlapMs = 0;
  #longestLossyOverlapMs = 0;

  /** @param tolerated how many runs may have a needless cut */
  constructor(tolerated: number) {
    this.#tolerated = tolerated;
  }

  add(result: RunResult): void {
    const { links, faults, checks } = result;
    const counts: Record<string, number> = {
      seeds: 1,
      "seeds with more than five nodes": result.nodes > 5 ? 1 : 0,
      "seeds with two nodes": result.nodes === 2 ? 1 : 0,
      "seeds with three nodes": result.nodes === 3 ? 1 : 0,
      "seeds with a silent network": result.isSilent ? 1 : 0,
      "seeds with failback rank": result.failback === "rank" ? 1 : 0,
      "changes of readiness": result.readinessChanges,
      nodes: result.nodes,
      "virtual seconds": result.virtualMs / 1000,
      moves: result.moves,
      "cut connections": result.cuts,
      takeovers: result.takeovers,
      packets: links.sent,
      drops: links.lost,
      duplicates: links.duplicated,
      "late packets": links.late,
      "packets blocked": links.blocked,
    };
    for (const kind of KINDS) counts[`fault ${kind}`] = faults.get(kind) ?? 0;
    counts["restarts"] =
      (faults.get("kill") ?? 0) + (faults.get("stop") ?? 0) + (faults.get("powerOff") ?? 0);
    for (const [checker, count] of Object.entries(checks)) counts[`checks of ${checker}`] = count;
    for (const [name, count] of Object.entries(counts)) {
      this.#counts.set(name, (this.#counts.get(name) ?? 0) + count);
    }
    this.#longestOverlapMs = Math.max(this.#longestOverlapMs, result.longestOverlapMs);
    this.#longestLossyOverlapMs = Math.max(
      this.#longestLossyOverlapMs,
      result.longestLossyOverlapMs,
    );
    if (result.violation !== undefined) this.#failed.push(result.seed);
    if (result.needlessCut !== undefined) this.#cut.push(result.seed);
  }

  /**
   * Whether no run violated an invariant, apart from the tolerated needless cuts.
   *
   * @param mustHaveAll also requires that each counted kind of event has happened at least once
   */
  isGood(mustHaveAll: boolean): boolean {
    if (this.#cut.length > this.#tolerated) return false;
    return this.#failed.length === 0 && (!mustHaveAll || this.#zeros().length === 0);
  }

  text(tookMs: number): string {
    const counts = [...this.#counts]
      .map(([name, count]) => `${name} ${Math.round(count)}`)
      .join(", ");
    const zeros = this.#zeros();
    const zeroText = zeros.length === 0 ? "" : `never happened: ${zeros.join(", ")}\n`;
    const overlaps =
      `longest overlap ${this.#longestOverlapMs.toFixed(0)} ms, ` +
      `with loss ${this.#longestLossyOverlapMs.toFixed(0)} ms`;
    const seconds = (tookMs / 1000).toFixed(1);
    return `sim: ${counts}; ${overlaps}\n${zeroText}sim: ${this.verdict()}, ${seconds} s\n`;
  }

  /** One line that counts the seeds with violations. */
  verdict(): string {
    if (this.#cut.length + this.#failed.length === 0) return "no violations";
    return (
      `seeds with a needless cut: ${this.#cut.length} (at most ${this.#tolerated} may have one), ` +
      `with another violation: ${this.#failed.length}`
    );
  }

  #zeros(): string[] {
    return [...this.#counts].filter(([, count]) => count === 0).map(([name]) => name);
  }
}
