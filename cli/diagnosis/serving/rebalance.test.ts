import { expect, test } from "vitest";
import {
  endpoints,
  l2Status,
  node,
  pod,
  service,
  snapshotWith,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { viewOf } from "../view/cluster-view.ts";
import { planRebalance } from "./rebalance.ts";

const PREFERRED = { annotations: { "metallb.io/preferred-node": "node1" } };

/**
 * Plans a rebalance for a cluster with three nodes and the Services s0, s1, ..., which the given
 * nodes lead. Returns "service to node" for each move.
 */
function movesOf(
  leaders: readonly string[],
  { ready = ["node1", "node2", "node3"], pinned = 0 } = {},
): string[] {
  const names = leaders.map((_, index) => `s${index}`);
  const view = viewOf(
    snapshotWith({
      nodes: ["node1", "node2", "node3"].map((name) => node(name)),
      pods: ready.map((name) => pod("speaker", name)),
      services: names.map((name, index) =>
        service(name, `10.0.0.${index + 1}`, index < pinned ? PREFERRED : {}),
      ),
      endpointSlices: names.map((name) => endpoints(name, "node1")),
      l2Statuses: names.map((name, index) => l2Status(name, leaders[index] ?? "")),
    }),
  );
  return planRebalance(view).map(({ services, to }) => `${services.join("+")} to ${to}`);
}

test("moves as few addresses as possible", () => {
  expect(movesOf(["node1", "node1", "node1", "node1", "node2", "node3"])).toHaveLength(2);
  expect(movesOf(["node1", "node1", "node2", "node3"])).toEqual([]);
  expect(movesOf(["node1", "node1", "node1"])).toEqual([
    "default/s0 to node2",
    "default/s1 to node3",
  ]);
});

test("leaves out nodes without a ready speaker, and Services whose node the user chose", () => {
  expect(movesOf(["node1", "node1", "node1", "node1"], { ready: ["node1", "node2"] })).toEqual([
    "default/s0 to node2",
    "default/s1 to node2",
  ]);
  expect(movesOf(["node1", "node1", "node1"], { pinned: 2 })).toEqual(["default/s2 to node2"]);
});

/** A cluster in which node1 and node2 lead 3 Services each. */
function uneven(changes: Partial<Snapshot> = {}): ReturnType<typeof viewOf> {
  const names = ["1", "2", "3", "4", "5", "6"];
  const leaderOf = (name: string): string => (Number(name) > 3 ? "node2" : "node1");
  return viewOf(
    snapshotWith({
      services: names.map((name) => service(`s${name}`, `10.0.0.${name}`)),
      endpointSlices: names.map((name) => endpoints(`s${name}`, "node1")),
      l2Statuses: names.map((name) => l2Status(`s${name}`, leaderOf(name))),
      ...changes,
    }),
  );
}

test("gives a node that has returned its share of the Services", () => {
  expect(
    planRebalance(uneven()).map(({ addresses, from, to }) => [...addresses, from, to].join(" ")),
  ).toEqual(["10.0.0.1 node1 node3", "10.0.0.4 node2 node3"]);
});

test("gives everything of one node away, and moves nothing else", () => {
  expect(
    planRebalance(uneven(), "node1").map(({ addresses, from, to }) =>
      [...addresses, from, to].join(" "),
    ),
  ).toEqual(["10.0.0.1 node1 node3", "10.0.0.2 node1 node3", "10.0.0.3 node1 node3"]);
});

test("drains a node whose kubelet is silent, because it keeps its addresses", () => {
  const nodes = [node("node1", {}, { Ready: "Unknown" }), node("node2")];
  const pods = [
    { ...pod("speaker", "node1"), status: { phase: "Unknown" } },
    pod("speaker", "node2"),
  ];
  expect(planRebalance(uneven({ nodes, pods }), "node1")).toHaveLength(3);
});

test("gives nothing to a cordoned node, which may be about to stop", () => {
  const nodes = [node("node1"), node("node2"), { ...node("node3"), spec: { unschedulable: true } }];
  expect(planRebalance(uneven({ nodes }))).toEqual([]);
  expect(new Set(planRebalance(uneven({ nodes }), "node1").map(({ to }) => to))).toEqual(
    new Set(["node2"]),
  );
  expect(
    planRebalance(
      uneven({ nodes: nodes.map((each) => ({ ...each, spec: { unschedulable: true } })) }),
      "node1",
    ),
  ).toEqual([]);
});
