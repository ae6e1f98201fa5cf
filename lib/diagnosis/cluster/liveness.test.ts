import { expect, test } from "vitest";
import type { CustomResource } from "../../kube/objects.ts";
import { CONTROLLER_STATE } from "../../status/contested-services.ts";
import type { Liveness } from "./liveness.ts";
import { parseCluster } from "./parse-cluster.ts";
import { NOW, resource, snapshotWith, speakerStatus } from "./snapshot-fake.ts";

function lost(reporter: string, ...nodes: string[]): CustomResource {
  return speakerStatus(reporter, { downNodes: nodes.map((node) => ({ node, since: NOW })) });
}

function neverHeard(reporter: string, ...nodes: string[]): CustomResource {
  const downNodes = nodes.map((node) => ({ node, since: NOW, neverHeard: true }));
  return speakerStatus(reporter, { downNodes });
}

function livenessWith(speakerStatuses: CustomResource[], refutedReports: object[] = []): Liveness {
  const configurationStates = [resource(CONTROLLER_STATE, {}, { refutedReports })];
  return parseCluster(snapshotWith({ speakerStatuses, configurationStates }), {}).parts;
}

test("a node that the speakers have lost is down, and its speaker isn't ready", () => {
  const { downNodes, notReady, speakers } = livenessWith([
    lost("node1", "node3"),
    lost("node2", "node3"),
  ]);
  expect([[...downNodes.keys()], [...notReady]]).toEqual([["node3"], ["node3"]]);
  expect([...speakers.ready]).toEqual(["node1", "node2"]);
});

test("a node whose kubelet runs is only unreachable", () => {
  const refuted = ["node1", "node2"].map((reporter) => ({ reporter, node: "node3", since: NOW }));
  expect(livenessWith([lost("node1", "node3"), lost("node2", "node3")], refuted)).toMatchObject({
    downNodes: new Map(),
    unheardNodes: new Set(),
    unreachableNodes: ["node3"],
  });
});

test.each([
  ["at once", []],
  ["after it", [lost("node2", "node1"), lost("node3", "node1")]],
])("the first node that is back is up, and doubts the others, which went off %s", (_, stale) => {
  const { downNodes, unheardNodes } = livenessWith([
    neverHeard("node1", "node2", "node3"),
    ...stale,
  ]);
  expect([[...downNodes.keys()], [...unheardNodes]]).toEqual([[], ["node2", "node3"]]);
});

test("a node at another site casts no doubt on the others", () => {
  const local = [neverHeard("node1", "node3"), neverHeard("node2", "node3")];
  const { unheardNodes } = livenessWith([...local, neverHeard("node3", "node1", "node2")]);
  expect([...unheardNodes]).toEqual(["node3"]);
});

test.each([
  [50, ["node3"]],
  [70, []],
])("%i seconds after the speakers' start, the nodes that may be down are %j", (seconds, nodes) => {
  const at = new Date(Date.parse(NOW) + seconds * 1000).toISOString();
  const speakerStatuses = [neverHeard("node1", "node3"), neverHeard("node2", "node3")];
  const { parts } = parseCluster(snapshotWith({ at, speakerStatuses }), {});
  expect([[...parts.unheardNodes], parts.unreachableNodes]).toEqual([nodes, ["node3"]]);
});
