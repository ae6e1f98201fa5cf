/** Something that is wrong, and what to do about it. */
import type { Explanation } from "./explanation.ts";

export interface Problem extends Explanation {
  /** `error`: clients fail, or Herald can't work. `warning`: a risk, or possibly on purpose. */
  readonly severity: "error" | "warning";
  /** The object to look at. */
  readonly subject: { readonly kind: string; readonly namespace?: string; readonly name: string };
}

/** Whether the Service ("namespace/name") is the subject. */
export function isAbout(key: string, { subject: { kind, namespace, name } }: Problem): boolean {
  return kind === "Service" && `${namespace}/${name}` === key;
}

export function isError({ severity }: Problem): boolean {
  return severity === "error";
}
