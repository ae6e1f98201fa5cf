import { describe, expect, test } from "vitest";
import {
  bgpStatus,
  endpoints,
  l2Status,
  node,
  resource,
  service,
  snapshotWith,
} from "../cluster/snapshot-fake.ts";
import { type PredictedMove, simulateDrain } from "./simulate-drain.ts";

/** Formats each move as a line with its Service, its two nodes, and its message. */
function textOf(moves: readonly PredictedMove[]): string[] {
  return moves.map(
    ({ service: key, from, to = "no node", message }) =>
      `${key.split("/")[1]}: ${from} -> ${to}: ${message}`,
  );
}

describe("a drain", () => {
  test("moves an address when the node stops, because the speaker stays until then", () => {
    expect(textOf(simulateDrain(snapshotWith(), "node1"))).toEqual([
      expect.stringMatching(/^web: node1 -> (node[23]): \1 takes over when node1 stops\.$/),
    ]);
  });

  test("changes nothing for a node that leads nothing", () => {
    expect(textOf(simulateDrain(snapshotWith(), "node2"))).toEqual([]);
  });

  test("moves a Local Service with its pods, to a node that has some", () => {
    const services = [service("web", "10.0.0.1", { externalTrafficPolicy: "Local" })];
    expect(textOf(simulateDrain(snapshotWith({ services }), "node1"))).toEqual([
      "web: node1 -> node2: node2 takes over when the pods leave node1.",
    ]);
  });

  test("warns of a Service whose pods are all on the node", () => {
    expect(
      textOf(simulateDrain(snapshotWith({ endpointSlices: [endpoints("web", "node1")] }), "node1")),
    ).toEqual([expect.stringMatching(/^web: node1 -> no node: All its ready pods are on node1/)]);
  });

  test("warns when no other node can answer", () => {
    const l2Advertisements = [
      resource("layer2", { nodeSelectors: [{ matchLabels: { edge: "yes" } }] }),
    ];
    const nodes = [node("node1", { edge: "yes" }), node("node2")];
    expect(textOf(simulateDrain(snapshotWith({ l2Advertisements, nodes }), "node1"))).toEqual([
      "web: node1 -> no node: No other node can take over, " +
        "so the address is unreachable as soon as node1 stops.",
    ]);
  });

  test("spreads many addresses over the nodes that remain", () => {
    const names = Array.from({ length: 40 }, (_, index) => `s${index}`);
    const moves = simulateDrain(
      snapshotWith({
        services: names.map((name, index) => service(name, `10.0.0.${index + 1}`)),
        endpointSlices: names.map((name) => endpoints(name, "node2")),
        l2Statuses: names.map((name) => l2Status(name, "node1")),
      }),
      "node1",
    );
    const counts = Map.groupBy(moves, ({ to }) => to);
    expect(moves).toHaveLength(40);
    expect([...counts.keys()].sort()).toEqual(["node2", "node3"]);
    for (const some of counts.values()) expect(some.length).toBeLessThanOrEqual(25);
  });

  test("says when the only BGP route ends", () => {
    expect(
      textOf(
        simulateDrain(
          snapshotWith({ l2Statuses: [], bgpStatuses: [bgpStatus("web", "node1", "router")] }),
          "node1",
        ),
      ),
    ).toEqual([expect.stringContaining("Only node1 announces it over BGP")]);
    expect(
      textOf(
        simulateDrain(
          snapshotWith({
            l2Statuses: [],
            bgpStatuses: [bgpStatus("web", "node1", "router"), bgpStatus("web", "node2", "router")],
          }),
          "node1",
        ),
      ),
    ).toEqual([]);
  });
});

describe("a drain of the node that leads a shared IP", () => {
  const annotations = { "metallb.io/allow-shared-ip": "key" };
  const drainWithPodsOn = (...nodes: string[]): string[] => {
    const snapshot = snapshotWith({
      services: [
        service("git", "10.0.0.1", { annotations }),
        service("web", "10.0.0.1", { annotations, externalTrafficPolicy: "Local" }),
      ],
      endpointSlices: [endpoints("git", "node2"), endpoints("web", ...nodes)],
      l2Statuses: [l2Status("git", "node1"), l2Status("web", "node1")],
    });
    return textOf(simulateDrain(snapshot, "node1"));
  };

  test("moves it with the pods of the Local Service", () => {
    expect(drainWithPodsOn("node1", "node3")).toEqual([
      expect.stringMatching(/^git: node1 -> node3: node3 takes over when /),
      "web: node1 -> node3: node3 takes over when the pods leave node1.",
    ]);
  });

  test("warns only of the Service whose pods are all on the node", () => {
    expect(drainWithPodsOn("node1")).toEqual([
      expect.stringMatching(/^git: .* takes over when node1 stops/),
      expect.stringMatching(/^web: .* All its ready pods are on node1/),
    ]);
  });
});
