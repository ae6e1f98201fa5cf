/**
 * Checks each object by itself, so that an error costs only the object that has it. The version
 * before the error stays in use. A program that has just started knows no such version, and leaves
 * the object out, or uses its `fallback`. Pure.
 */
import { compareText } from "../compare-text.ts";
import type { Condition, CustomResource } from "../kube/objects.ts";
import { type FieldError, isSameConfig } from "./config.ts";
import { FieldErrors } from "./field-errors.ts";

export interface CheckOptions<T> {
  readonly kind: string;
  readonly objects: readonly CustomResource[];
  /** What was in use before, by name. */
  readonly previous?: ReadonlyMap<string, T> | undefined;
  readonly read: (
    object: {
      readonly name: string;
      readonly spec: unknown;
      readonly annotations: Readonly<Record<string, string>>;
    },
    errors: FieldErrors,
  ) => T | undefined;
  /** What to use if nothing fits. `value` is undefined if the object has an error. */
  readonly fallback?: (name: string, value: T | undefined, others: readonly T[]) => T | undefined;
  /** The part of an object that can conflict with others; by default, all of it. */
  readonly claims?: (value: T) => unknown;
  /** Compares an object with those that come before it. Returns what can be used of it. */
  readonly fit?: (value: T, errors: FieldErrors, others: readonly T[]) => T | undefined;
}

/** The condition of pools that says whether Herald uses them as they are. */
export const VALID = "Valid";

/**
 * 0 if this version of the object was in use before a restart, 1 if the version before it was, or
 * else 2.
 */
function statusRank({ metadata: { generation }, status }: CustomResource): number {
  const { conditions } = (status ?? {}) as { readonly conditions?: readonly Condition[] | null };
  const valid = conditions?.find(
    (condition) => condition.type === VALID && condition.status === "True",
  );
  return valid === undefined ? 2 : Number(valid.observedGeneration !== generation);
}

/**
 * If two objects conflict, the one that changed is wrong, or the one that was created later.
 * `valid` is in the order of names.
 */
export function checkEach<T>({
  kind,
  objects,
  previous,
  read,
  fallback,
  claims = (value) => value,
  fit = (value) => value,
}: CheckOptions<T>): {
  readonly valid: ReadonlyMap<string, T>;
  readonly errors: readonly FieldError[];
} {
  const candidates = objects.map((object) => {
    const {
      metadata: { name, creationTimestamp = "", annotations = {} },
      spec,
    } = object;
    const errors = new FieldErrors({ kind, name });
    const before = previous?.get(name);
    const found = read({ name, spec, annotations }, errors);
    const value = errors.list.length === 0 ? found : before;
    return {
      name,
      errors,
      before,
      value,
      rank: [
        !(
          value !== undefined &&
          before !== undefined &&
          isSameConfig(claims(value), claims(before))
        ),
        statusRank(object),
        creationTimestamp,
        name,
      ].join(" "),
    };
  });
  const valid = new Map<string, T>();
  for (const { name, errors, before, value } of candidates.toSorted((a, b) =>
    compareText(a.rank, b.rank),
  )) {
    if (valid.has(name)) {
      errors.add("metadata.name", `duplicate definition of ${kind} ${JSON.stringify(name)}`);
    }
    const others = [...valid.values()];
    const fitting = value === undefined ? undefined : fit(value, errors, others);
    const used =
      fitting ??
      (before === undefined ? undefined : fit(before, new FieldErrors({ kind, name }), others)) ??
      fallback?.(name, value, others);
    if (used !== undefined) valid.set(name, used);
  }
  const errors = candidates
    .toSorted((a, b) => compareText(a.name, b.name))
    .flatMap((each) => each.errors.list);
  return { valid: new Map([...valid].toSorted(([a], [b]) => compareText(a, b))), errors };
}
