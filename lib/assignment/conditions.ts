/**
 * Sets one condition in a list and leaves the others alone. docs/reference/conditions-and-events.md
 * lists all reasons.
 */

import { ADDRESS_ASSIGNED, ANNOUNCED, wasNeverAnnounced } from "../config/service-conditions.ts";
import type { Condition } from "../kube/objects.ts";
import { isSameExcept } from "../same-fields.ts";
import { shorten } from "../shorten.ts";

/** A condition without its `lastTransitionTime`. */
export type NewCondition = Omit<Condition, "lastTransitionTime">;

/**
 * The maximum length of a condition's message. The API accepts 32,768 characters, which is more
 * than people read.
 */
export const MAX_CONDITION_MESSAGE = 4096;

/** Truncates the message of a condition or an event if it's too long. */
export function clipMessage(text: string): string {
  return shorten(text, MAX_CONDITION_MESSAGE);
}

/** The condition of this type, or undefined. */
export function conditionOf(
  conditions: readonly Condition[] | null | undefined,
  type: string,
): Condition | undefined {
  return conditions?.find((condition) => condition.type === type);
}

/**
 * Returns the list with this condition in it. If the list has an equal condition already, returns
 * the same array.
 *
 * @param now RFC 3339, whole seconds.
 * @param since the `lastTransitionTime`. By default, that moves only when the status does.
 */
export function withCondition(
  conditions: readonly Condition[],
  condition: NewCondition,
  now: string,
  since?: string,
): readonly Condition[] {
  const old = conditionOf(conditions, condition.type);
  const next: Condition = {
    ...condition,
    lastTransitionTime: since ?? (old?.status === condition.status ? old.lastTransitionTime : now),
  };
  if (isSameExcept(old, next)) return conditions;
  return old === undefined
    ? [...conditions, next]
    : conditions.map((condition) => (condition === old ? next : condition));
}

/**
 * Records in a Service's conditions whether its address is new, which means that no node has
 * announced it yet. The condition Announced has the time of AddressAssigned if so, and otherwise
 * another time, whatever the clock says.
 *
 * @param now RFC 3339, whole seconds.
 */
export function withAnnouncedTime(
  conditions: readonly Condition[],
  { isNew, now }: { readonly isNew: boolean; readonly now: string },
): readonly Condition[] {
  const assignedAt = conditionOf(conditions, ADDRESS_ASSIGNED)?.lastTransitionTime;
  if (assignedAt === undefined || wasNeverAnnounced(conditions) === isNew) return conditions;
  const nextSecond = new Date(Date.parse(now) + 1_000).toISOString().replace(".000", "");
  const otherTime = now === assignedAt ? nextSecond : now;
  const lastTransitionTime = isNew ? assignedAt : otherTime;
  return conditions.map((each) =>
    each.type === ANNOUNCED ? { ...each, lastTransitionTime } : each,
  );
}
