import { expect, it } from "vitest";
import type { ServiceReport } from "./service-report.ts";
import { previousLeader, timelineOf } from "./timeline.ts";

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
      'announcing from node "node2" with protocol "layer2". Failed over from another node. ' +
        "Interruption: at most 1.3 seconds.",
    ],
    ["2026-01-01T00:00:09Z", 'announcing from node "node2" with protocol "layer2"'],
  ]);
  const api = service("default/api", [
    ["2026-01-01T00:00:07Z", 'announcing from node "node1" with protocol "layer2"'],
  ]);
  expect(timelineOf([web, api]).map(({ service: name, message }) => `${name}: ${message}`)).toEqual(
    [
      "default/web: node2 became the leader.",
      "default/api: node1 became the leader.",
      "default/web: Failed over from node1 to node2. Interruption: at most 1.3 seconds.",
      "default/web: node1 became the leader.",
    ],
  );
});

it("finds the previous leader in the events, if they still name it", () => {
  const { history } = service("default/web", [
    ["2026-01-01T00:00:00Z", 'announcing from node "node1" with protocol "layer2"'],
    ["2026-01-01T00:00:01Z", 'announcing from node "node3" with protocol "layer2"'],
    ["2026-01-01T00:00:02Z", 'announcing from node "node4" with protocol "bgp"'],
    ["2026-01-01T00:00:03Z", 'announcing from node "node2" with protocol "layer2"'],
  ]);
  expect(previousLeader(history, "node2")).toBe("node3");
  expect(previousLeader(history.slice(2), "node2")).toBeUndefined();
});
