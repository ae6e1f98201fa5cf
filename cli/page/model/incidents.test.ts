import { expect, test } from "vitest";
import type { TimelineEntry } from "../../diagnosis/view/timeline.ts";
import { incidentsOf } from "./incidents.ts";

function move(second: number, name: string, rest: Partial<TimelineEntry> = {}): TimelineEntry {
  return {
    at: new Date(second * 1_000).toISOString(),
    service: `default/${name}`,
    from: "node1",
    to: "node2",
    reason: "LeaderDead",
    message: "",
    ...rest,
  };
}

test("makes one incident of a node's failure", () => {
  const timeline = [move(11, "a"), move(10, "b", { to: "node3" }), move(10, "c")];
  expect(incidentsOf(timeline)).toMatchObject([
    {
      isFailover: true,
      message: "3 Services failed over from node1 to node2 and node3.",
    },
  ]);
});

test("keeps apart other nodes, other reasons, and other times", () => {
  const timeline = [
    move(63, "a"),
    move(62, "b", { from: "node3" }),
    move(61, "c", { reason: "HandedOver" }),
    move(10, "a"),
  ];
  expect(incidentsOf(timeline).map(({ message }) => message)).toEqual([
    "a failed over from node1 to node2.",
    "b failed over from node3 to node2.",
    "node1 handed c over to node2.",
    "a failed over from node1 to node2.",
  ]);
});

test("tells Services of the same name apart", () => {
  const [incident] = incidentsOf([move(10, "a"), move(10, "a", { service: "staging/a" })]);
  expect(incident?.message).toBe("a and staging/a failed over from node1 to node2.");
});

test("leaves out a first election, but not a failover from an unknown node", () => {
  const { from: _, ...unknown } = move(10, "a");
  const incidents = incidentsOf([unknown, { ...unknown, reason: "FirstInRank" }]);
  expect(incidents).toMatchObject([{ message: "a failed over from another node to node2." }]);
});

test("calls an election after a blackout a failover, because nothing was handed over", () => {
  expect(incidentsOf([move(10, "a", { reason: "FirstInRank" })])).toMatchObject([
    { isFailover: true, message: "a failed over from node1 to node2." },
  ]);
});
