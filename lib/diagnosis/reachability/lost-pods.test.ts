import { expect, test } from "vitest";
import { endpoints, reportsDown } from "../cluster/snapshot-fake.ts";
import { webWith } from "./reachability-fake.ts";

test("a terminating pod on a node that is down is lost while its replacement isn't ready", () => {
  const terminating = { ready: false, serving: true, terminating: true };
  const slice = {
    ...endpoints("web"),
    endpoints: [
      { addresses: ["10.1.0.3"], nodeName: "node3", conditions: terminating },
      { addresses: ["10.1.0.1"], nodeName: "node1", conditions: { ready: false } },
    ],
  };
  const speakerStatuses = [reportsDown("node1", "node3"), reportsDown("node2", "node3")];
  expect(webWith({ endpointSlices: [slice], speakerStatuses })).toMatch(
    /^NoReadyEndpoint: The Service has usable pods only on nodes that are down: node3\./,
  );
});
