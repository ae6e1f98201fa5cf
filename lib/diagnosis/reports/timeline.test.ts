import { expect, it } from "vitest";
import type { ServiceReport } from "./service-report.ts";
import { timelineOf } from "./timeline.ts";

function service(
  name: string,
  events: readonly (readonly [at: string, message: string])[],
): ServiceReport {
  return {
    service: name,
    addresses: [],
    state: "reachable",
    summary: "",
    bgp: [],
    history: events.map(([at, message]) => ({ at, reason: "nodeAssigned", message })),
  };
}

it("tells which node took an address from which one, and why, the newest first", () => {
  const web = service("default/web", [
    ["2026-01-01T00:00:00Z", 'announcing from node "node1" with protocol "layer2"'],
    ["2026-01-01T00:00:01Z", 'announcing from node "node3" with protocol "bgp"'],
    [
      "2026-01-01T00:00:05Z",
      'announcing from node "node2" with protocol "layer2". The node that answered before failed. Interruption: at most 1.3 seconds.',
    ],
    ["2026-01-01T00:00:09Z", 'announcing from node "node2" with protocol "layer2"'],
  ]);
  const api = service("default/api", [
    ["2026-01-01T00:00:07Z", 'announcing from node "node1" with protocol "layer2"'],
  ]);
  expect(timelineOf([web, api]).map(({ service: name, message }) => `${name}: ${message}`)).toEqual(
    [
      "default/web: node2 answers.",
      "default/api: node1 answers.",
      "default/web: Moved from node1 to node2. The node that answered before failed. Interruption: at most 1.3 seconds.",
      "default/web: node1 answers.",
    ],
  );
});
