import { isDeepStrictEqual } from "node:util";

/**
 * Whether two objects are deeply equal, apart from their `ignored` fields, or both absent. A field
 * that is added to their type later counts too. A field that is undefined equals a missing one.
 */
export function isSameExcept<T extends object>(
  a: T | undefined,
  b: T | undefined,
  ...ignored: readonly (keyof T)[]
): boolean {
  if (a === undefined || b === undefined) return a === b;
  for (const key in a) {
    if (!ignored.includes(key) && !isSameValue(a[key], b[key])) return false;
  }
  for (const key in b) {
    if (!ignored.includes(key) && a[key] === undefined && b[key] !== undefined) return false;
  }
  return true;
}

function isSameValue(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((each, index) => isSameValue(each, b[index]));
  }
  return isPlainObject(a) && isPlainObject(b) ? isSameExcept(a, b) : isDeepStrictEqual(a, b);
}

function isPlainObject(value: unknown): value is object {
  return typeof value === "object" && value?.constructor === Object;
}
