/** The result of a check of the cluster. */
import type { Explanation } from "./explanation.ts";

/** Something that is wrong with one object of the cluster, and what to do about it. */
export interface Problem extends Explanation {
  /** `error`: clients fail, or Herald can't work. `warning`: a risk, or possibly on purpose. */
  readonly severity: "error" | "warning";
  /** The object to look at. */
  readonly subject: { readonly kind: string; readonly namespace?: string; readonly name: string };
}

/** Whether the problem's subject is the Service with this "namespace/name". */
export function isAbout(key: string, { subject: { kind, namespace, name } }: Problem): boolean {
  return kind === "Service" && `${namespace}/${name}` === key;
}

/** Whether the problem is an error, and not only a warning. */
export function isError({ severity }: Problem): boolean {
  return severity === "error";
}
