/**
 * The patch types of the API, as far as the fake API server needs them. Values are JSON; nothing is
 * changed in place.
 */
import { isDeepStrictEqual } from "node:util";
import { KubeError } from "../client.ts";

type Json = Record<string, unknown>;

/** Whether `value` is a JSON object (neither null nor a list). */
function isObject(value: unknown): value is Json {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** JSON merge patch, RFC 7386 §2. */
export function mergePatch(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return patch;
  const result: Json = isObject(target) ? { ...target } : {};
  for (const [key, value] of Object.entries(patch)) {
    if (value === null) delete result[key];
    else result[key] = mergePatch(result[key], value);
  }
  return result;
}

/**
 * JSON patch, RFC 6902, with the operations "test" and "replace" on the fields of objects.
 *
 * @throws KubeError if a test fails or a field is missing
 */
export function jsonPatch(target: unknown, patch: unknown): unknown {
  const result = structuredClone(target);
  for (const { op, path, value } of patch as { op: string; path: string; value: unknown }[]) {
    if (op !== "test" && op !== "replace") throw new Error(`the fake has no operation "${op}"`);
    const keys = path.split("/").slice(1);
    const field = keys.pop() ?? "";
    const parent = keys.reduce((each, key) => (isObject(each) ? each[key] : undefined), result);
    const exists = isObject(parent) && field in parent;
    if (!exists || (op === "test" && !isDeepStrictEqual(parent[field], value))) {
      const message = "the server rejected our request due to an error in our request";
      throw new KubeError({ code: 422, reason: "Invalid", message });
    }
    parent[field] = value;
  }
  return result;
}

/** The merge key of each list in a strategic merge patch. Other lists are replaced. */
const mergeKeys: Readonly<Record<string, string>> = {
  conditions: "type",
  ports: "port",
  ownerReferences: "uid",
};

/**
 * Strategic merge patch with the merge keys of Services and Nodes; `$patch: delete` removes a
 * list's element.
 */
export function strategicMergePatch(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return patch;
  const result: Json = isObject(target) ? { ...target } : {};
  for (const [key, value] of Object.entries(patch)) {
    const mergeKey = mergeKeys[key];
    if (value === null) {
      delete result[key];
    } else if (Array.isArray(value) && mergeKey !== undefined) {
      result[key] = mergeList(result[key], value, mergeKey);
    } else {
      result[key] = strategicMergePatch(result[key], value);
    }
  }
  return result;
}

function mergeList(target: unknown, patch: readonly unknown[], mergeKey: string): unknown[] {
  const result: unknown[] = Array.isArray(target) ? [...target] : [];
  for (const element of patch) {
    if (!isObject(element)) continue;
    const index = result.findIndex(
      (existing) => isObject(existing) && existing[mergeKey] === element[mergeKey],
    );
    if (element["$patch"] === "delete") {
      if (index >= 0) result.splice(index, 1);
    } else if (index >= 0) {
      result[index] = strategicMergePatch(result[index], element);
    } else {
      result.push(element);
    }
  }
  return result;
}
