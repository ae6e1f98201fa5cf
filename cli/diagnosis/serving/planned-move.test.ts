import { describe, expect, test } from "vitest";
import {
  bgpStatus,
  endpoints,
  l2Status,
  node,
  pod,
  reportsDown,
  resource,
  service,
  snapshotWith,
  speakerStatus,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { viewOf } from "../view/cluster-view.ts";
import { planMove } from "./planned-move.ts";
import { planRebalance } from "./rebalance.ts";

function plan(to: string, changes: Partial<Snapshot> = {}): unknown {
  return planMove(viewOf(snapshotWith(changes)), "default/web", to);
}

describe("a planned move", () => {
  test("is possible to a node that may answer", () => {
    expect(plan("node2")).toEqual({
      kind: "possible",
      from: "node1",
      services: ["default/web"],
      addresses: ["10.0.0.1"],
    });
  });

  test.each([
    ["are terminating", { ready: false, serving: true, terminating: true }, ["http", "dns"]],
    ["lack a port or an IP family that those on another node have", {}, ["http"]],
  ])("is refused to a node whose pods %s", (why, conditions, names) => {
    const ports = [
      { name: "http", port: 80 },
      { name: "dns", port: 53 },
    ];
    const services = [service("web", "10.0.0.1", { externalTrafficPolicy: "Local", ports })];
    const endpointSlices = [
      { ...endpoints("web", "node1"), ports },
      {
        ...endpoints("web"),
        ports: names.map((name) => ({ name })),
        endpoints: [{ addresses: [], nodeName: "node2", conditions }],
      },
    ];
    expect(plan("node2", { services, endpointSlices })).toEqual({
      kind: "refused",
      message: `node2 can't announce 10.0.0.1: the pods on node2 ${why}.`,
    });
  });

  test("is refused to a NotReady node, even if its speaker runs", () => {
    const nodes = [node("node1"), node("node2", {}, { Ready: "False" }), node("node3")];
    expect(plan("node2", { nodes })).toEqual({
      kind: "refused",
      message:
        "node2 can't take over 10.0.0.1: the node is NotReady. " +
        "Choose another node, or check it with 'kubectl describe node node2'.",
    });
  });

  test("is refused to a node that is down, while its Node is still Ready", () => {
    const speakerStatuses = [reportsDown("node1", "node2"), reportsDown("node3", "node2")];
    expect(plan("node2", { speakerStatuses })).toEqual({
      kind: "refused",
      message:
        "node2 can't take over 10.0.0.1: the node is down. " +
        "Choose another node, or check its power and its network.",
    });
  });

  test("is refused, and isn't part of a drain, if the address is the leader's own", () => {
    const poolWarnings = [
      { pool: "pool", reason: "NodeAddressInPool", address: "10.0.0.1" } as const,
    ];
    const speakerStatuses = [speakerStatus("node1", { poolWarnings })];
    expect(plan("node2", { speakerStatuses })).toEqual({
      kind: "refused",
      message: "10.0.0.1 is an address of node1 itself, so it stays on that node.",
    });
    expect(planRebalance(viewOf(snapshotWith({ speakerStatuses })), "node1")).toEqual([]);
  });

  test("takes along the Services that share the address", () => {
    const shared = { annotations: { "metallb.io/allow-shared-ip": "yes" } };
    const services = [
      service("web", "10.0.0.1", shared),
      service("mail", "10.0.0.1", shared),
      service("other", "10.0.0.2"),
    ];
    const endpointSlices = ["web", "mail", "other"].map((name) => endpoints(name, "node2"));
    expect(plan("node2", { services, endpointSlices })).toMatchObject({
      kind: "possible",
      services: ["default/mail", "default/web"],
    });
  });

  test("is done if the node has the address", () => {
    expect(plan("node1")).toEqual({ kind: "done", message: "node1 already announces 10.0.0.1." });
  });

  const local = { externalTrafficPolicy: "Local" } as const;
  test.each<[why: string, changes: Partial<Snapshot>, message: RegExp]>([
    ["there is no such node", { nodes: [node("node1")] }, /^There is no node node2/],
    [
      "no advertisement selects the node",
      {
        l2Advertisements: [resource("layer2", { nodeSelectors: [{ matchLabels: { rack: "a" } }] })],
        nodes: [node("node1", { rack: "a" }), node("node2")],
      },
      /^node2 can't announce 10.0.0.1: no advertisement of this Service selects node2\.$/,
    ],
    [
      "no pod of the Service runs there",
      {
        services: [service("web", "10.0.0.1", local)],
        endpointSlices: [endpoints("web", "node1")],
      },
      /^node2 can't announce 10.0.0.1: node2 has no ready pod/,
    ],
    [
      "another Service with the address has no pod there",
      {
        services: [service("web", "10.0.0.1"), service("mail", "10.0.0.1", local)],
        endpointSlices: [endpoints("web", "node1"), endpoints("mail", "node1")],
      },
      /^node2 can't announce 10.0.0.1: for default\/mail on that IP, node2 has no ready pod/,
    ],
    [
      "the Service is pinned",
      {
        services: [
          service("web", "10.0.0.1", { annotations: { "metallb.io/preferred-node": "node1" } }),
        ],
      },
      /because default\/web is pinned to node1\. .*add --pin\.$/,
    ],
    [
      "an advertisement prefers another node",
      {
        l2Advertisements: [
          resource("layer2", {
            preferredNodeSelectors: [{ weight: 1, preference: { matchLabels: { rack: "a" } } }],
          }),
        ],
        nodes: [node("node1", { rack: "a" }), node("node2")],
      },
      /because an L2Advertisement prefers it\. .*add --pin\.$/,
    ],
    [
      "no speaker runs there",
      { pods: [pod("speaker", "node1")] },
      /^node2 can't announce 10.0.0.1: no speaker is ready there\.$/,
    ],
    [
      "the Service isn't reachable",
      { endpointSlices: [], l2Statuses: [] },
      /^No running pod matches/,
    ],
    [
      "the address is announced over BGP",
      { l2Statuses: [], bgpStatuses: [bgpStatus("web", "node1", "router")] },
      /over BGP\. .*It has no layer 2 leader/,
    ],
    [
      "the Service has no address",
      { services: [service("web")], l2Statuses: [] },
      /^default\/web has no address yet\.$/,
    ],
    [
      "it isn't Herald's",
      { services: [], l2Statuses: [l2Status("web", "node1")] },
      /^There is no Service default\/web\./,
    ],
  ])("is refused if %s", (_why, changes, message) => {
    expect(plan("node2", changes)).toEqual({
      kind: "refused",
      message: expect.stringMatching(message),
    });
  });
});
