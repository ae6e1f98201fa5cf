/** Label and field selectors for the fake API server. */
import type { ListOptions } from "../client.ts";
import type { KubeObject } from "../objects.ts";

/** Whether `object` is part of a list or watch with these options. */
export function matchesList(object: KubeObject, options: ListOptions): boolean {
  if (options.namespace !== undefined && object.metadata.namespace !== options.namespace) {
    return false;
  }
  return (
    matchesLabels(object.metadata.labels ?? {}, options.labelSelector ?? "") &&
    matchesFields(object, options.fieldSelector ?? "")
  );
}

/**
 * Whether the labels match a selector with these requirements, joined by commas: `a=b`, `a==b`,
 * `a!=b`, `a`, `!a`, `a in (b,c)`, `a notin (b,c)`.
 */
function matchesLabels(labels: Readonly<Record<string, string>>, selector: string): boolean {
  return requirements(selector).every((requirement) => {
    const [, setKey = "", setOperator, values = ""] =
      /^(\S+)\s+(in|notin)\s*\((.*)\)$/.exec(requirement) ?? [];
    if (setOperator !== undefined) {
      return (
        values.split(",").some((each) => labels[setKey] === each.trim()) === (setOperator === "in")
      );
    }
    const [, key = "", operator, value = ""] = /^([^=!]+)(==|!=|=)(.*)$/.exec(requirement) ?? [];
    if (operator !== undefined) return (labels[key] === value) === (operator !== "!=");
    return requirement.startsWith("!") ? !(requirement.slice(1) in labels) : requirement in labels;
  });
}

/**
 * Whether the object matches a field selector such as `metadata.name=x`. Any path works, with `=`
 * or `!=`.
 */
function matchesFields(object: KubeObject, selector: string): boolean {
  return requirements(selector).every((requirement) => {
    const [, path = "", operator, wanted = ""] = /^([^=!]+)(==|!=|=)(.*)$/.exec(requirement) ?? [];
    let value: unknown = object;
    for (const step of path.split(".")) {
      value = typeof value === "object" && value !== null ? Reflect.get(value, step) : undefined;
    }
    return (String(value ?? "") === wanted) === (operator !== "!=");
  });
}

function requirements(selector: string): string[] {
  return selector
    .split(/,(?![^(]*\))/)
    .map((requirement) => requirement.trim())
    .filter((requirement) => requirement !== "");
}
