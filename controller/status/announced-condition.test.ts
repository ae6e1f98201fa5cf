import { expect, test } from "vitest";
import { statusPatch } from "../../lib/assignment/service-status.ts";
import {
  ADDRESS_ASSIGNED,
  ANNOUNCED,
  wasNeverAnnounced,
} from "../../lib/config/service-conditions.ts";
import type { Condition, Service } from "../../lib/kube/objects.ts";
import { announcedPatch } from "./announced-condition.ts";

const TIMES = ["2026-01-01T00:00:00Z", "2026-01-01T00:00:01Z", "2026-01-01T02:00:00Z"];
const WORDS = { reason: "Some", message: "" };

/** A write of the controller. Returns the Service's conditions after it. */
type Write = (service: Service, now: string) => readonly Condition[];

function assigned(status: Condition["status"]): Write {
  const condition = { ...WORDS, type: ADDRESS_ASSIGNED, status };
  return (service, now) =>
    statusPatch(service, { addresses: [], condition }, now)?.status.conditions ?? [];
}

function announced(status: Condition["status"], isAnnounced = false): Write {
  return (service, now) => {
    const patch = announcedPatch(
      service,
      { ...WORDS, type: ANNOUNCED, status },
      { now, isAnnounced },
    );
    const others = service.status?.conditions?.filter(({ type }) => type !== ANNOUNCED) ?? [];
    return [...others, ...((patch?.status.conditions ?? []) as Condition[])];
  };
}

const USED = [assigned("True"), announced("True"), announced("False")];
const REASSIGNED = [assigned("False"), assigned("True")];
const ADOPTED = [{ ip: "10.0.0.1" }];

test.each([
  ["was announced", false, [], USED],
  ["was announced, but failed its test", false, [], [assigned("True"), announced("False", true)]],
  ["was announced, and assigned again", false, [], [...USED, ...REASSIGNED]],
  ["is older than Herald", false, ADOPTED, [assigned("True"), announced("False")]],
  [
    "is older than Herald, and adopted late",
    false,
    ADOPTED,
    [announced("False"), assigned("True")],
  ],
  ["has no leader yet", true, [], [assigned("True"), announced("Unknown"), announced("False")]],
  ["has no leader yet, and was assigned again", true, [], [assigned("True"), ...REASSIGNED]],
])("at any times of day, an address that %s counts as new: %s", (_, isNew, ingress, writes) => {
  let outcomes: (readonly Condition[])[] = [[]];
  for (const write of writes) {
    outcomes = outcomes.flatMap((conditions) => {
      const status = { loadBalancer: { ingress }, conditions: [...conditions] };
      return TIMES.map((now) => write({ metadata: { name: "web" }, spec: {}, status }, now));
    });
  }
  expect(outcomes.filter((each) => wasNeverAnnounced(each) !== isNew)).toEqual([]);
});
