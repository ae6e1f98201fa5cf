import { expect, test } from "vitest";
import { NaiveElection } from "./naive-election.ts";
import { type RunOptions, runSeed } from "./run.ts";
import { Summary } from "./summary.ts";

/** A run with an early needless cut. */
const options: RunOptions = { seed: 4, nodes: 3, elector: (each) => new NaiveElection(each) };
const stopped = runSeed(options);
const continued = runSeed({
  ...options,
  continuesAfterCut: true,
  onStart: (cluster) => cluster.at(stopped.virtualMs + 1, () => cluster.fail("another", "later")),
});

test("a needless cut doesn't hide a later violation", () => {
  expect(stopped.violation?.invariant).toBe("no needless cut");
  expect(continued.needlessCut).toEqual(stopped.violation);
  expect(continued.violation?.invariant).toBe("another");
});

test.each([
  { tolerated: 0, runs: 1, hasOther: false, isGood: false },
  { tolerated: 5, runs: 5, hasOther: false, isGood: true },
  { tolerated: 5, runs: 6, hasOther: false, isGood: false },
  { tolerated: 5, runs: 1, hasOther: true, isGood: false },
])("judges runs with a needless cut: %j", ({ tolerated, runs, hasOther, isGood }) => {
  const summary = new Summary(tolerated);
  const violation = hasOther ? continued.violation : undefined;
  for (let seed = 1; seed <= runs; seed++) summary.add({ ...continued, seed, violation });
  expect(summary.isGood(false)).toBe(isGood);
});
