import { expect, test } from "vitest";
import { node, snapshotWith } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import { rank } from "../../../lib/placement/rank.ts";
import { viewOf } from "../view/cluster-view.ts";
import { LeaderPrediction } from "./leader-prediction.ts";

const NAMES = ["node1", "node2", "node3"];
const ROW = { group: "10.0.0.1", candidates: NAMES.map((name) => ({ node: name, score: 0 })) };
const [first = "", second = "", third = ""] = rank(ROW.group, ROW.candidates);

test.each([
  ["the first in rank", [], undefined, first],
  ["the second in rank if the first one fails", [], first, second],
  ["a Ready node before a NotReady one", [second], first, third],
  ["a NotReady node if there is no other", [second, third], first, second],
])("an election chooses %s", (_, notReady: string[], failed, expected) => {
  const nodes = NAMES.map((name) =>
    node(name, {}, { Ready: notReady.includes(name) ? "False" : "True" }),
  );
  const { cluster } = viewOf(snapshotWith({ nodes }));
  const candidates = ROW.candidates.filter((each) => each.node !== failed);
  const group = { name: ROW.group, addresses: [ROW.group], candidates };
  expect(new LeaderPrediction(group, cluster).winner).toBe(expected);
});
