/**
 * Sets one condition in a list and leaves the others alone. docs/reference/conditions-and-events.md
 * lists all reasons.
 */
import type { Condition } from "../../lib/kube/objects.ts";
import { isSameExcept } from "../../lib/same-fields.ts";

/** A condition without its `lastTransitionTime`. */
export type NewCondition = Omit<Condition, "lastTransitionTime">;

/**
 * The maximum length of a condition's message. The API accepts 32,768 characters, which is more
 * than people read.
 */
export const MAX_CONDITION_MESSAGE = 4096;

/** Truncates the message of a condition or an event if it's too long. */
export function clipMessage(text: string): string {
  return text.length > MAX_CONDITION_MESSAGE ? `${text.slice(0, MAX_CONDITION_MESSAGE)}...` : text;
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
 * the same array. `lastTransitionTime` moves only when the status does.
 *
 * @param now RFC 3339, whole seconds.
 */
export function withCondition(
  conditions: readonly Condition[],
  condition: NewCondition,
  now: string,
): readonly Condition[] {
  const old = conditionOf(conditions, condition.type);
  const next: Condition = {
    ...condition,
    lastTransitionTime: old?.status === condition.status ? old.lastTransitionTime : now,
  };
  if (isSameExcept(old, next)) return conditions;
  return old === undefined
    ? [...conditions, next]
    : conditions.map((condition) => (condition === old ? next : condition));
}
