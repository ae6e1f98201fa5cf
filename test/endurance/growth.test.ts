import { expect, test } from "vitest";
import { judge } from "./growth.ts";

test.each([
  ["a level process", () => 0, 100, []],
  ["one outlier", (round: number) => (round === 15 ? 1e6 : 0), 100, []],
  ["one step", (round: number) => (round < 8 ? 0 : 131_072), 100, []],
  ["a table that doubles", (round: number) => (round < 8 ? 262_144 : 524_288), 100, ["malloc"]],
  ["100 bytes for each ping", (round: number) => round * 10_000, 100, ["malloc"]],
  ["a process that did no work", () => 0, 0, ["pings"]],
])("the endurance check judges %s", (_name, mallocAt, pings, expected) => {
  const rounds = Array.from({ length: 16 }, (_, round) => {
    const used = { malloc: mallocAt(round), heap: 1, packetHeap: 1, code: 1, descriptors: 1 };
    return [{ used, work: { pings: round * pings } }];
  });
  const failures = judge(rounds, { pings: 50 }).filter(({ isFailure }) => isFailure);
  expect(failures.map(({ text }) => text.split(":")[0])).toEqual(expected);
});
