/** The list of all checkers. Each one watches a simulated run for violations of one invariant. */

import { LeaderOrReasonChecker } from "./leader-or-reason.ts";
import { NoNeedlessCutChecker } from "./no-needless-cut.ts";
import { NoNeedlessOutageChecker } from "./no-needless-outage.ts";
import { PriorityChecker } from "./priority.ts";
import { SplitBrainChecker } from "./split-brain.ts";
import { TermGrowthChecker } from "./term-growth.ts";

/** One checker for each invariant. The summary of a run uses the keys as their names. */
export interface AllCheckers {
  readonly cuts: NoNeedlessCutChecker;
  readonly outages: NoNeedlessOutageChecker;
  readonly leaderOrReason: LeaderOrReasonChecker;
  readonly splitBrain: SplitBrainChecker;
  readonly termGrowth: TermGrowthChecker;
  readonly priority: PriorityChecker;
}

/**
 * Creates all checkers. They have state, so each run needs its own.
 *
 * @param keys the speakers' encryption keys, for the checker that reads their messages
 */
export function allCheckers(keys: readonly Uint8Array[] = []): AllCheckers {
  return {
    cuts: new NoNeedlessCutChecker(),
    outages: new NoNeedlessOutageChecker(),
    leaderOrReason: new LeaderOrReasonChecker(),
    splitBrain: new SplitBrainChecker(),
    termGrowth: new TermGrowthChecker(keys),
    priority: new PriorityChecker(),
  };
}
