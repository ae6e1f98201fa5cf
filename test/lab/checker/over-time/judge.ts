/** Follows each statement through a recording, and finds those that break a limit. Pure. */
import type { Recording, Round } from "./round.ts";
import { type Limit, type Statement, statementsOf } from "./statements.ts";
import { ROUNDS_OF_PROOF } from "./truth.ts";

/** For how long an untrue statement may stay (seconds). A condition has a debounce time of 10. */
const STAYS_SECONDS: Record<Limit, number> = { map: 15, condition: 25, doubt: 75, never: -1 };
/** A statement that wasn't true in the last `lagSeconds` may appear only for `forSeconds`. */
const APPEARS = { lagSeconds: 10, forSeconds: 2 } as const;
/**
 * What an idle machine achieves at least. If a write takes twice as long, or twice as many threads
 * compete for a core, a second counts half.
 */
const IDLE = { writeMs: 100, load: 4 } as const;
/** A second counts at least this much, so that Herald can't excuse itself with its own load. */
const LEAST_WEIGHT = 0.25;
/** The most time that one round counts for. With more, the checker itself was paused. */
const LONGEST_ROUND_SECONDS = 1.5;
/** The client can miss the short gap after an event. Herald sees it within this many rounds. */
const ROUNDS_AFTER_EVENT = 4;

/** A statement that has broken a limit. */
export interface FalseStatement extends Pick<Statement, "fault" | "subject"> {
  readonly claim: string;
  /** `appears`: it wasn't true shortly before. `stays`: it has outlived its limit. */
  readonly how: "appears" | "stays";
  /** The index of its first untrue round. */
  readonly at: number;
  /** For how long it was untrue, by the fair clock. */
  readonly seconds: number;
}

/**
 * The time of each round by the fair clock (seconds), which runs slower while the API server or the
 * machine is slow. Herald's own statements don't affect it.
 */
export function fairTimesOf(rounds: readonly Round[]): number[] {
  let time = 0;
  return rounds.map(({ atMs }, at) => {
    const near = rounds.slice(Math.max(0, at - 2), at + 2);
    const slowness = Math.max(
      1,
      meanOf(near.map(({ writeMs }) => writeMs)) / IDLE.writeMs,
      meanOf(near.map(({ load }) => load)) / IDLE.load,
    );
    const seconds = (atMs - (rounds[at - 1]?.atMs ?? atMs)) / 1000;
    time += Math.min(seconds, LONGEST_ROUND_SECONDS) * Math.max(LEAST_WEIGHT, 1 / slowness);
    return time;
  });
}

/** Finds the false statements of a recording. Its last rounds only serve as evidence. */
export function judge(recording: Recording): FalseStatement[] {
  const times = fairTimesOf(recording.rounds);
  return statementsOf(recording).flatMap((statement) =>
    untrueSpansOf(statement, recording.rounds).flatMap(
      (span) => judgeSpan(span, statement, { rounds: recording.rounds, times }) ?? [],
    ),
  );
}

/** Consecutive rounds in which Herald makes the same untrue claim. `end` is the next round. */
interface Span {
  readonly claim: string;
  readonly at: number;
  end: number;
  /** Since which round the statement has been untrue, with this claim or with others. */
  readonly since: number;
}

function untrueSpansOf({ claimIn, isUntrue }: Statement, rounds: readonly Round[]): Span[] {
  const spans: Span[] = [];
  for (const [at, round] of rounds.slice(0, -ROUNDS_OF_PROOF).entries()) {
    const claim = claimIn(round, at);
    if (typeof claim !== "string" || !isUntrue(at, claim)) continue;
    const last = spans.at(-1);
    // A claim that was true in the last rounds is a statement of its own, which merely lags.
    const lags = Array.from({ length: APPEARS.lagSeconds }, (_, index) => at - 1 - index).some(
      (earlier) => !isUntrue(earlier, claim),
    );
    const since = last?.end === at && !lags ? last.since : at;
    if (last?.end === at && last.claim === claim) last.end += 1;
    else spans.push({ claim, at, end: at + 1, since });
  }
  return spans;
}

function judgeSpan(
  { claim, at, end, since }: Span,
  { fault, subject, limit, claimIn, isUntrue }: Statement,
  { rounds, times }: { readonly rounds: readonly Round[]; readonly times: readonly number[] },
): FalseStatement | undefined {
  const between = (first: number, last: number): number => (times[last] ?? 0) - (times[first] ?? 0);
  const found = { fault, subject, claim, at: since, seconds: between(since, end) };
  const hiddenSeconds = rounds
    .slice(since, end)
    .map(({ world }, index) => (world.isHidden ? between(since + index, since + index + 1) : 0))
    .reduce((sum, each) => sum + each, 0);
  if (found.seconds - hiddenSeconds > STAYS_SECONDS[limit]) return { ...found, how: "stays" };

  const before = rounds[at - 1];
  const isNew = before !== undefined && claimIn(before, at - 1) !== claim;
  // Only the time between its first and its last round is proven.
  if (limit === "doubt" || !isNew || between(at, end - 1) <= APPEARS.forSeconds) return undefined;
  // A node that is split off looks dead, until the controller sees its kubelet renew its Lease.
  const { isHidden = false, silent = [] } = rounds[at]?.world ?? {};
  if (isHidden && silent.some((node) => rounds[at]?.map.downNodes.includes(node))) return undefined;
  for (let earlier = at; earlier > 0 && between(earlier, at) <= APPEARS.lagSeconds; earlier -= 1) {
    const isMissed = at - earlier <= ROUNDS_AFTER_EVENT && hasNodeStopped(rounds, earlier);
    if (isMissed || !isUntrue(earlier, claim)) return undefined;
  }
  return { ...found, how: "appears" };
}

function hasNodeStopped(rounds: readonly Round[], at: number): boolean {
  const [before = 0, now = 0] = rounds
    .slice(at - 1, at + 1)
    .map(({ world }) => world.off.length + world.silent.length);
  return now > before;
}

/** One line for each kind of false statement and each event, with the longest example. */
export function describeFalseStatements(
  found: readonly FalseStatement[],
  rounds: readonly Round[],
): string[] {
  const kinds = Map.groupBy(
    found.toSorted((a, b) => a.at - b.at),
    ({ fault, how, at }) => `After "${rounds[at]?.world.event}", ${fault} (${how})`,
  );
  return [...kinds].map(([kind, some]) => {
    const { subject, claim, at, seconds } = some.reduce((a, b) => (b.seconds > a.seconds ? b : a));
    const example = `${subject}, "${claim}", for ${seconds.toFixed(1)} s from round ${at}`;
    return `${kind}, ${some.length} in all. The longest: ${example}`;
  });
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, each) => sum + each, 0) / values.length;
}
