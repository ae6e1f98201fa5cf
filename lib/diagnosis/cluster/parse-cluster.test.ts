import { expect, test } from "vitest";
import { parseCluster } from "./parse-cluster.ts";
import { node, resource, snapshotWith } from "./snapshot-fake.ts";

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
