/** Finds the names in a resource that refer to no object. They are allowed, but often typos. */
import type { CustomResource } from "../kube/objects.ts";

/** The names in a list of the resource's spec that none of the existing objects has. */
export function unknownNamesIn(
  { spec }: CustomResource,
  field: string,
  existing: readonly CustomResource[],
): string[] {
  const list: unknown = Object(spec)[field];
  return (Array.isArray(list) ? list : [])
    .filter((name) => typeof name === "string")
    .filter((name) => !existing.some(({ metadata }) => metadata.name === name));
}
