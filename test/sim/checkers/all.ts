/** The list of all checkers. Each one watches a simulated run for violations of one invariant. */

import { IsolationChecker } from "./isolation.ts";
import { LeaderOrReasonChecker } from "./leader-or-reason.ts";
import { LinkFlapChecker } from "./link-flap.ts";
import { NeedlessMoveChecker } from "./needless-move.ts";
import { OneLeaderChecker } from "./one-leader.ts";
import { PriorityChecker } from "./priority.ts";
import { ReachabilityChecker } from "./reachability.ts";
import { SplitBrainChecker } from "./split-brain.ts";
import { TermGrowthChecker } from "./term-growth.ts";

/** One checker for each invariant. The summary of a run uses the keys as their names. */
export interface AllCheckers {
  readonly reachability: ReachabilityChecker;
  readonly leaderOrReason: LeaderOrReasonChecker;
  readonly oneLeader: OneLeaderChecker;
  readonly splitBrain: SplitBrainChecker;
  readonly termGrowth: TermGrowthChecker;
  readonly needlessMove: NeedlessMoveChecker;
  readonly isolation: IsolationChecker;
  readonly flap: LinkFlapChecker;
  readonly priority: PriorityChecker;
}

/**
 * Creates all checkers. They have state, so each run needs its own.
 *
 * @param keys the speakers' encryption keys, for the checker that reads their messages
 */
export function allCheckers(keys: readonly Uint8Array[] = []): AllCheckers {
  return {
    reachability: new ReachabilityChecker(),
    leaderOrReason: new LeaderOrReasonChecker(),
    oneLeader: new OneLeaderChecker(),
    splitBrain: new SplitBrainChecker(),
    termGrowth: new TermGrowthChecker(keys),
    needlessMove: new NeedlessMoveChecker(),
    isolation: new IsolationChecker(),
    flap: new LinkFlapChecker(),
    priority: new PriorityChecker(),
  };
}
