import { describe, expect, test } from "vitest";
import {
  bgpStatus,
  endpoints,
  l2Status,
  node,
  resource,
  service,
  snapshotWith,
  reportsDown,
  speakerStatus,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { viewOf } from "../view/cluster-view.ts";
import { type PredictedMove, simulateDrain } from "./simulate-drain.ts";

function drain(snapshot: Snapshot, name: string): PredictedMove[] {
  return simulateDrain(viewOf(snapshot), name);
}

/** Formats each move as a line with its Service, its two nodes, and its message. */
function textOf(moves: readonly PredictedMove[]): string[] {
  return moves.map(
    ({ service: key, from, to = "no node", message }) =>
      `${key.split("/")[1]}: ${from} -> ${to}: ${message}`,
  );
}

describe("a drain", () => {
  test("moves an address when the node stops, because the speaker stays until then", () => {
    expect(textOf(drain(snapshotWith(), "node1"))).toEqual([
      expect.stringMatching(/^web: node1 -> (node[23]): \1 takes over when node1 stops\.$/),
    ]);
  });

  test("changes nothing for a node that leads nothing", () => {
    expect(textOf(drain(snapshotWith(), "node2"))).toEqual([]);
  });

  test("moves a Local Service with its pods, to a node that has some", () => {
    const services = [service("web", "10.0.0.1", { externalTrafficPolicy: "Local" })];
    expect(textOf(drain(snapshotWith({ services }), "node1"))).toEqual([
      "web: node1 -> node2: node2 takes over when the pods leave node1.",
    ]);
  });

  test("warns of a Service whose pods are all on the node", () => {
    expect(
      textOf(drain(snapshotWith({ endpointSlices: [endpoints("web", "node1")] }), "node1")),
    ).toEqual([expect.stringMatching(/^web: node1 -> no node: All its ready pods are on node1/)]);
  });

  test("warns when no other node can answer", () => {
    const l2Advertisements = [
      resource("layer2", { nodeSelectors: [{ matchLabels: { edge: "yes" } }] }),
    ];
    const nodes = [node("node1", { edge: "yes" }), node("node2")];
    expect(textOf(drain(snapshotWith({ l2Advertisements, nodes }), "node1"))).toEqual([
      "web: node1 -> no node: No other node can take over, " +
        "so the address is unreachable as soon as node1 stops.",
    ]);
  });

  test("spreads many addresses over the nodes that remain", () => {
    const names = Array.from({ length: 40 }, (_, index) => `s${index}`);
    const moves = drain(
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
        drain(
          snapshotWith({ l2Statuses: [], bgpStatuses: [bgpStatus("web", "node1", "router")] }),
          "node1",
        ),
      ),
    ).toEqual([expect.stringContaining("Only node1 announces it over BGP")]);
    expect(
      textOf(
        drain(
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
    return textOf(drain(snapshot, "node1"));
  };

  test("moves it with the pods of the Local Service", () => {
    expect(drainWithPodsOn("node1", "node3")).toEqual([
      expect.stringMatching(/^git: node1 -> node3: node3 takes over when /),
      "web: node1 -> node3: node3 takes over when the pods leave node1.",
    ]);
  });

  test("warns only of the Service whose pods are all on the node", () => {
    expect(drainWithPodsOn("node1")).toEqual([
      expect.stringMatching(/^web: node1 -> no node: All its ready pods are on node1/),
      expect.stringMatching(/^git: .* takes over when node1 stops/),
    ]);
  });
});

describe("a drain, although another node is a candidate,", () => {
  const failuresOf = (changes: Partial<Snapshot>): unknown[] =>
    drain(snapshotWith(changes), "node1").map(({ failure }) => failure);
  const withInterface = (name: string, address: string): Snapshot["speakerStatuses"] =>
    ["node1", "node2", "node3"].map((each) =>
      speakerStatus(each, {
        interfaces: [{ name: each === "node1" ? name : "eth0", addresses: [address] }],
      }),
    );

  test("loses a Service if only the drained node has the advertisement's interface", () => {
    const l2Advertisements = [resource("layer2", { interfaces: ["eth1"] })];
    const speakerStatuses = withInterface("eth1", "10.0.0.200/24");
    expect(failuresOf({ l2Advertisements, speakerStatuses })).toEqual(["NoUsableInterface"]);
  });

  test("loses a Service whose other pod is on a node that is down", () => {
    const speakerStatuses = [reportsDown("node1", "node2"), reportsDown("node3", "node2")];
    expect(failuresOf({ speakerStatuses })).toEqual(["NoPods"]);
  });

  test.each(["Local", "Cluster"] as const)("loses a port of a %s Service", (policy) => {
    const ports = ["http", "dns"].map((name, port) => ({ name, port, targetPort: name }));
    const services = [service("web", "10.0.0.1", { externalTrafficPolicy: policy, ports })];
    const endpointSlices = [
      { ...endpoints("web", "node1"), ports },
      { ...endpoints("web", "node2"), ports: ports.slice(1) },
    ];
    expect(failuresOf({ services, endpointSlices })).toEqual(["NoTargetPort"]);
  });

  test.each([
    ["layer 2", "10.0.0.200/24", "NoLeader"],
    ["layer 2", "10.9.0.200/24", undefined],
    ["BGP", "10.0.0.200/24", undefined],
    ["BGP", "10.9.0.200/24", "NoSpeaker"],
  ])("ends %s on nodes in %s with the failure %s", (mode, address, failure) => {
    const onlyNode1 = { nodeSelectors: [{ matchLabels: { edge: "yes" } }] };
    const failures = failuresOf({
      nodes: [node("node1", { edge: "yes" }), node("node2")],
      l2Advertisements: [resource("layer2", mode === "BGP" ? {} : onlyNode1)],
      bgpAdvertisements: [resource("bgp", mode === "BGP" ? onlyNode1 : {})],
      bgpPeers: [resource("router", { myASN: 1, peerASN: 2, peerAddress: "10.0.0.254" })],
      speakerStatuses: withInterface("eth0", address),
    });
    expect(failures[0]).toBe(failure);
  });
});
