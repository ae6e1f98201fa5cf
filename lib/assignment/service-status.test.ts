import { expect, test } from "vitest";
import { ADDRESS_ASSIGNED, ANNOUNCED, wasNeverAnnounced } from "../config/service-conditions.ts";
import type { Condition } from "../kube/objects.ts";
import { parseIpAddress } from "../net/ip-address.ts";
import { conditionOf } from "./conditions.ts";
import { statusPatch, withStatusPatch } from "./service-status.ts";

const assigned = { type: ADDRESS_ASSIGNED, status: "True", reason: "Assigned" } as const;
const ASSIGNED_AT = "2026-01-01T00:00:00Z";
const served: Condition = {
  type: ANNOUNCED,
  status: "True",
  reason: "Announced",
  message: "2 nodes announce 10.0.0.1 over BGP.",
  lastTransitionTime: "2026-01-01T00:00:05Z",
};

/** The conditions of a Service with 10.0.0.1, after the patch that gives it these addresses. */
function conditionsWith(ips: readonly string[], announced: Condition): readonly Condition[] {
  const conditions = [{ ...assigned, message: "", lastTransitionTime: ASSIGNED_AT }, announced];
  const status = { loadBalancer: { ingress: [{ ip: "10.0.0.1" }] }, conditions };
  const service = { metadata: { name: "web" }, spec: {}, status };
  const condition = { ...assigned, message: ips.join() };
  const desired = { addresses: ips.map(parseIpAddress), pool: "pool", condition };
  const patch = statusPatch(service, desired, "2026-01-02T00:00:00Z") ?? expect.unreachable();
  return withStatusPatch(service, patch).status?.conditions ?? [];
}

test.each([
  [served, false],
  [{ ...served, status: "False", lastTransitionTime: ASSIGNED_AT }, true],
] as const)("the patch that takes an address takes it out of Announced: %#", (before, isNew) => {
  const conditions = conditionsWith(["10.9.0.1"], before);
  expect(conditionOf(conditions, ANNOUNCED)).toMatchObject({
    reason: "NotAnnouncedYet",
    message: expect.not.stringContaining("10.0.0.1"),
  });
  expect(wasNeverAnnounced(conditions)).toBe(isNew);
});

test("a second address leaves Announced alone", () => {
  expect(conditionOf(conditionsWith(["10.0.0.1", "fd00::1"], served), ANNOUNCED)).toEqual(served);
});
