import { expect, test } from "vitest";
import type { Labels } from "../../config/config.ts";
import type { CustomResource } from "../../kube/objects.ts";
import { parseCluster } from "./parse-cluster.ts";
import { node, resource, snapshotWith } from "./snapshot-fake.ts";
import type { Snapshot } from "./snapshot.ts";

test.each([
  ["bgpPeers", { peerAddress: "10.0.0.254", myASN: 1, peerASN: 1 }, {}],
  ["bgpAdvertisements", { localPref: 1 }, { localPref: 2 }],
])("if a label makes two %s conflict, the one that is new to the node loses", (list, a, b) => {
  const nodeSelectors = [{ matchLabels: { rack: "left" } }];
  const objects = {
    [list]: [resource("a", { ...a, nodeSelectors }), resource("b", { ...a, ...b })],
  };
  const previous = parseCluster(snapshotWith({ ...objects, nodes: [node("node1")] }), {});
  const nodes = [node("node1", { rack: "left" })];
  const { parts } = parseCluster(snapshotWith({ ...objects, nodes }), { previous });
  expect([previous.parts.errors, parts.errors]).toMatchObject([[], [{ name: "a" }]]);
});

test("the winner of that conflict stays when it spreads to a node without the loser", () => {
  const bgpAdvertisements = ["a", "b"].map((name, localPref) =>
    resource(name, { localPref, nodeSelectors: [{ matchLabels: { [name]: "" } }] }),
  );
  // These two have a conflict of their own on each node.
  const peer = { peerAddress: "10.0.0.254", myASN: 1, peerASN: 1 };
  const bgpPeers = [resource("c", peer), resource("d", peer)];
  const withLabels = (...labels: Labels[]): Snapshot =>
    snapshotWith({
      bgpAdvertisements,
      bgpPeers,
      nodes: labels.map((each, at) => node(`node${at}`, each)),
    });
  const start = parseCluster(withLabels({ b: "" }, {}), {});
  const between = parseCluster(withLabels({ a: "", b: "" }, {}), { previous: start });
  for (const previous of [start, between]) {
    const { parts } = parseCluster(withLabels({ a: "", b: "" }, { b: "" }), { previous });
    expect(parts.errors).toMatchObject([{ name: "a" }, { name: "d" }]);
  }
});

test("each of several resources that a label brings to their rival loses", () => {
  const selecting = (name: string, label: string, localPref: number): CustomResource =>
    resource(name, { localPref, nodeSelectors: [{ matchLabels: { [label]: "" } }] });
  const bgpAdvertisements = [
    selecting("a", "edge", 1),
    selecting("b", "edge", 1),
    selecting("c", "core", 2),
  ];
  const withLabels = (labels: Labels): Snapshot =>
    snapshotWith({ bgpAdvertisements, nodes: [node("node1", labels)] });
  const previous = parseCluster(withLabels({ core: "" }), {});
  const { parts } = parseCluster(withLabels({ core: "", edge: "" }), { previous });
  expect(parts.errors).toMatchObject([{ name: "a" }, { name: "b" }]);
});
