import { describe, expect, test } from "vitest";
import type { Service } from "../../kube/objects.ts";
import { viewOf } from "../view/cluster-view.ts";
import { NOW, node, pod, service, snapshotWith } from "./snapshot-fake.ts";
import type { Snapshot } from "./snapshot.ts";

const CONTROLLER = pod("controller", "node2");
const OTHER_SPEAKER = pod("speaker", "node2");

function leaderWith(changes: Partial<Snapshot>): string | undefined {
  const view = viewOf(snapshotWith({ pods: [CONTROLLER, OTHER_SPEAKER], ...changes }));
  return view.services.get("default/web")?.leader?.node;
}

function serviceWith(status: "False" | "Unknown", reason: string): Service {
  const web = service("web", "10.0.0.1");
  const condition = {
    type: "metallb.io/Announced",
    status,
    reason,
    message: "",
    lastTransitionTime: NOW,
  } as const;
  return { ...web, status: { ...web.status, conditions: [condition] } };
}

describe("the status of a leader without a ready speaker", () => {
  test("counts while a proxy responder can answer", () => {
    expect(leaderWith({})).toBe("node1");
  });

  test.each<[string, Partial<Snapshot>]>([
    [
      "the controller reports the Service as down",
      { services: [serviceWith("False", "NoSpeaker")] },
    ],
    ["the controller knows no leader", { services: [serviceWith("Unknown", "NotAnnouncedYet")] }],
    ["no controller could report that", { pods: [OTHER_SPEAKER] }],
    ["no speaker is ready", { pods: [CONTROLLER] }],
    ["the node is NotReady", { nodes: [node("node1", {}, { Ready: "False" }), node("node2")] }],
  ])("is stale if %s", (_, changes) => {
    expect(leaderWith(changes)).toBeUndefined();
  });
});
