import { expect, test } from "vitest";
import { checkHistory, type ReportedHistory, type TrueHistory } from "./history-checks.ts";

const vip = "10.0.0.1";
const NO_REPORTS: ReportedHistory = { deaths: [], marks: [], failovers: [] };
const REPORTS: ReportedHistory = {
  deaths: [{ node: "a", source: "the metrics of b" }],
  marks: [{ node: "a", source: "the Events of pod web" }],
  failovers: [
    { vip, to: "b", source: "the Events" },
    { vip, to: "b", source: "the map" },
  ],
};

function truthWith(nodes: string[], changes: Partial<TrueHistory> = {}): TrueHistory {
  return { poweredOff: [], mayBeNamedDead: [], cachedNodes: new Map([[vip, nodes]]), ...changes };
}

test("a leader that loses power must be reported everywhere", () => {
  const truth = truthWith(["a", "b"], { poweredOff: ["a"] });
  expect(checkHistory(REPORTS, truth)).toEqual([]);
  expect(checkHistory(NO_REPORTS, truth)).toEqual([
    "a lost power, but no speaker's metrics say so",
    "A leader lost power, but there is no failover in the Events",
    "A leader lost power, but there is no failover in the map",
  ]);
});

test("a leader that was cut off may be reported", () => {
  const truth = truthWith(["a", "b"], { mayBeNamedDead: ["a"] });
  expect([...checkHistory(REPORTS, truth), ...checkHistory(NO_REPORTS, truth)]).toEqual([]);
});

test.each(["a", "b"])("if nothing fails and the VIP stays on %s, each report is false", (node) => {
  expect(checkHistory(REPORTS, truthWith([node]))).toEqual([
    "a didn't fail, but is dead in the metrics of b",
    "a didn't fail, but is dead in the Events of pod web",
    "10.0.0.1 failed over to b in the map, but not at the client",
  ]);
});

test("an Event that names the leader that lost power doesn't count as a failover", () => {
  expect(checkHistory(REPORTS, truthWith(["b", "c"], { poweredOff: ["b"] }))).toContain(
    "A leader lost power, but there is no failover in the Events",
  );
});
