/** One random run of the simulation. The seed determines the cluster and its faults. */

import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { PROFILES } from "../../speaker/election/timing.ts";
import type { Instant } from "../../speaker/state-machine/machine.ts";
import { allCheckers } from "./checkers/all.ts";
import { type FaultKind, Violation } from "./cluster-state.ts";
import { Cluster, type ElectorFactory } from "./cluster.ts";
import { describeEvent } from "./events.ts";
import type { LinkCounters } from "./links.ts";
import {
  addNetworks,
  randomizeArpBehavior,
  randomizeLoading,
  failbackOf,
  groupsOf,
  hasSilentNetwork,
  nodesOf,
  scheduleDrains,
  scheduleFaults,
  scheduleReadiness,
  START_UP_MS,
} from "./schedule.ts";

/** The seed of a random run, and the settings that override what the seed would choose. */
export interface RunOptions {
  readonly seed: number;
  /** Number of nodes, instead of the one from the seed. */
  readonly nodes: number | undefined;
  readonly elector: ElectorFactory;
  /** Receives the cluster before it runs, for checks of its state. */
  readonly onStart?: (cluster: Cluster) => void;
  /** Turns encryption off, whatever the seed says. */
  readonly isClear?: boolean;
  /** Goes on after a needless cut, so that the cut hides no other violation. */
  readonly continuesAfterCut?: boolean;
}

/** A violation of an invariant. It's plain data, so threads can send it. */
export interface Failure {
  readonly invariant: string;
  readonly message: string;
  /** The events before the violation, one line each. */
  readonly events: readonly string[];
}

/** The statistics and the outcome of one random run. It's plain data, so threads can send it. */
export interface RunResult {
  readonly seed: number;
  readonly nodes: number;
  readonly groups: number;
  /** The nodes have no default route, and the other hosts only listen. */
  readonly isSilent: boolean;
  readonly failback: Cluster["failback"];
  readonly readinessChanges: number;
  readonly virtualMs: Instant;
  readonly moves: number;
  readonly cuts: number;
  readonly takeovers: number;
  readonly links: LinkCounters;
  readonly unread: number;
  readonly faults: ReadonlyMap<FaultKind, number>;
  /** How often each checker had something to check, by the checker's name. */
  readonly checks: Readonly<Record<string, number>>;
  readonly longestOverlapMs: number;
  readonly longestLossyOverlapMs: number;
  /** The first needless cut, if the run went on after it. */
  readonly needlessCut: Failure | undefined;
  /** The violation that ended the run. */
  readonly violation: Failure | undefined;
}

/** Every seventh seed encrypts the speakers' messages, unless its cluster is large. */
const ENCRYPTED_EVERY = 7;
const KEY = Uint8Array.from({ length: 32 }, (_, index) => index);

/** Runs a seed to its end, or until a violation ends it. A seed always gives the same events. */
export function runSeed(options: RunOptions): RunResult {
  const { seed, nodes: wanted, elector, onStart, isClear = false } = options;
  const random = seededRandom(seed ^ 0x5ced);
  const orderRandom = seededRandom(seed ^ 0x0bde);
  const nodes = wanted ?? nodesOf(seed, random);
  const keys = !isClear && seed % ENCRYPTED_EVERY === 3 && nodes <= 16 ? [KEY] : [];
  const checkers = allCheckers(keys);
  const cluster = new Cluster({
    seed,
    nodes,
    profile: PROFILES.default,
    elector,
    checkers: Object.values(checkers),
    keys,
    isSilent: hasSilentNetwork(seed),
    failback: failbackOf(orderRandom),
  });
  let needlessCut: Failure | undefined;
  if (options.continuesAfterCut === true) {
    checkers.cuts.onViolation = (cut) => {
      needlessCut ??= failureOf(cut, cluster);
    };
  }
  randomizeArpBehavior(cluster, random);
  randomizeLoading(cluster, seededRandom(seed ^ 0x10ad));
  onStart?.(cluster);
  const groups = groupsOf(random, nodes);
  for (const row of addNetworks(cluster, random, groups)) cluster.api.upsert(row, 0);
  const starting = cluster.fault("rows", "the cluster starts");
  cluster.at(START_UP_MS - 3000, starting);
  const schedule = scheduleFaults(cluster, random);
  scheduleReadiness(cluster, orderRandom);
  scheduleDrains(cluster);
  const violation = catchViolation(() => {
    while (cluster.now < schedule.endsAt()) cluster.run(1000);
    cluster.finish();
    const faultFreeSince = cluster.faultFreeSince();
    if (faultFreeSince === undefined || cluster.now - faultFreeSince < 4000) {
      cluster.fail("the schedule ends without faults", "faults are still active");
    }
  });
  return {
    seed,
    nodes,
    groups: groups.length,
    isSilent: cluster.isSilent,
    failback: cluster.failback,
    readinessChanges: cluster.api.readinessChanges,
    virtualMs: cluster.now,
    moves: cluster.counters.moves,
    cuts: cluster.counters.cuts,
    takeovers: cluster.counters.takeovers,
    links: cluster.network.links.counters,
    unread: cluster.network.unread,
    faults: cluster.counters.faults,
    checks: Object.fromEntries(
      Object.entries(checkers).map(([name, { checks }]) => [name, checks]),
    ),
    longestOverlapMs: checkers.splitBrain.longestMs,
    longestLossyOverlapMs: checkers.splitBrain.longestLossyMs,
    needlessCut,
    violation: violation && failureOf(violation, cluster),
  };
}

function failureOf({ invariant, message }: Violation, { recentEvents }: Cluster): Failure {
  return { invariant, message, events: recentEvents.map(describeEvent) };
}

/** Returns the violation that ends the run, if any. Any other error counts as one too. */
export function catchViolation(run: () => void): Violation | undefined {
  try {
    run();
    return undefined;
  } catch (error) {
    if (error instanceof Violation) return error;
    return new Violation(
      "no speaker throws",
      0,
      error instanceof Error ? (error.stack ?? error.message) : String(error),
      { cause: error },
    );
  }
}
