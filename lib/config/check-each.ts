/**
 * Validates each resource separately, so that an invalid one doesn't affect the others. Its last
 * valid version stays in use. After a restart there is no such version, so the resource is left out
 * or replaced by its `fallback`. Pure.
 */
import { compareText } from "../compare-text.ts";
import type { Condition, CustomResource } from "../kube/objects.ts";
import { type FieldError, isSameConfig } from "./config.ts";
import { FieldErrors, type ResourceInput } from "./field-errors.ts";

/** The resources of one kind that `checkEach` validates, and the functions that know this kind. */
export interface CheckOptions<T> {
  readonly kind: string;
  readonly objects: readonly CustomResource[];
  /** The versions that are in use, by name. */
  readonly previous?: ReadonlyMap<string, T> | undefined;
  /** Parses one object on its own, and adds what is invalid to `errors`. */
  readonly read: (object: ResourceInput, errors: FieldErrors) => T | undefined;
  /**
   * Gives the value to use if neither the new nor the previous version is usable. `value` is
   * undefined if the object is invalid.
   */
  readonly fallback?: (name: string, value: T | undefined, others: readonly T[]) => T | undefined;
  /**
   * Selects the part of an object that can conflict with others, such as a pool's ranges. While
   * that part stays the same, the object wins conflicts with new and changed objects. By default,
   * it's the whole object.
   */
  readonly conflictKey?: (value: T) => unknown;
  /** Whether an unchanged object now applies to more than before. It then counts as changed. */
  readonly hasSpread?: (value: T) => boolean;
  /** Objects can only conflict within a group. By default, all are in one. */
  readonly groupOf?: (value: T) => string;
  /** Checks an object for conflicts with those accepted before it. Returns its usable part. */
  readonly resolveConflicts?: (
    value: T,
    errors: FieldErrors,
    others: readonly T[],
  ) => T | undefined;
}

/** What `checkEach` returns: the objects to use, and the errors of all objects. */
export interface CheckResult<T> {
  /** The version of each object that is to be used, by name, sorted. */
  readonly valid: ReadonlyMap<string, T>;
  readonly errors: readonly FieldError[];
}

/** A resource that was parsed on its own, but not yet checked for conflicts with others. */
interface ParsedResource<T> {
  readonly name: string;
  readonly errors: FieldErrors;
  /** The version that is in use. */
  readonly before: T | undefined;
  /** The new version, or `before` if the new one is invalid. */
  readonly value: T | undefined;
  /** A sort key. The lower one wins a conflict. */
  readonly precedence: string;
}

/** The condition of pools that says whether Herald uses them as they are. */
export const VALID = "Valid";

/**
 * An object's precedence in a conflict, according to its condition Valid, which survives a restart:
 * 0 if this version of the object was accepted, 1 if an earlier version was, and otherwise 2. The
 * lower number wins.
 */
function statusPrecedence({ metadata: { generation }, status }: CustomResource): number {
  const { conditions } = (status ?? {}) as { readonly conditions?: readonly Condition[] | null };
  const valid = conditions?.find(
    (condition) => condition.type === VALID && condition.status === "True",
  );
  if (valid === undefined) return 2;
  return valid.observedGeneration === generation ? 0 : 1;
}

function parseResource<T>(object: CustomResource, options: CheckOptions<T>): ParsedResource<T> {
  const { kind, previous, read, conflictKey = (value) => value } = options;
  const { name, creationTimestamp = "" } = object.metadata;
  const errors = new FieldErrors({ kind, name });
  const before = previous?.get(name);
  const parsed = read({ name, spec: object.spec }, errors);
  const value = errors.list.length === 0 ? parsed : before;
  const isUnchanged =
    value !== undefined &&
    before !== undefined &&
    options.hasSpread?.(value) !== true &&
    isSameConfig(conflictKey(value), conflictKey(before));
  const precedence = [isUnchanged ? 0 : 1, statusPrecedence(object), creationTimestamp, name].join(
    " ",
  );
  return { name, errors, before, value, precedence };
}

/** Validates resources of one kind. In a conflict, the one that changed or is newer loses. */
export function checkEach<T>(options: CheckOptions<T>): CheckResult<T> {
  const { kind, objects, fallback, resolveConflicts = (value) => value } = options;
  const resources = objects.map((object) => parseResource(object, options));
  const byPrecedence = resources.toSorted((a, b) => compareText(a.precedence, b.precedence));
  const valid = new Map<string, T>();
  const groups = new Map<string | undefined, T[]>();
  const applied = new Set<string>();
  const groupWith = (value: T): T[] => {
    const key = options.groupOf?.(value);
    const group = groups.get(key) ?? [];
    groups.set(key, group);
    return group;
  };
  for (const { name, errors, before, value } of byPrecedence) {
    if (valid.has(name)) {
      errors.add("metadata.name", `duplicate definition of ${kind} ${JSON.stringify(name)}`);
    }
    let used: T | undefined;
    const isReadable = errors.list.length === 0;
    if (value !== undefined) used = resolveConflicts(value, errors, groupWith(value));
    if (isReadable && used !== undefined) applied.add(name);
    if (before !== undefined) {
      used ??= resolveConflicts(before, new FieldErrors({ kind, name }), groupWith(before));
    }
    used ??= fallback?.(name, value, value === undefined ? [] : groupWith(value));
    if (used === undefined) continue;
    valid.set(name, used);
    groupWith(used).push(used);
  }
  const byName = resources.toSorted((a, b) => compareText(a.name, b.name));
  return {
    valid: new Map([...valid].toSorted(([a], [b]) => compareText(a, b))),
    errors: byName.flatMap(({ name, errors }) =>
      errors.list.map((error) => (applied.has(name) ? { ...error, isApplied: true } : error)),
    ),
  };
}
