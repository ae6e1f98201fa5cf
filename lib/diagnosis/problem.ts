/** Something that is wrong, and what to do about it. */
import type { Explanation } from "./explanation.ts";

export interface Problem extends Explanation {
  /** `error`: something doesn't work. `warning`: it works, but is at risk or not as configured. */
  readonly severity: "error" | "warning";
  /** The object to look at. */
  readonly subject: { readonly kind: string; readonly namespace?: string; readonly name: string };
}

/** Whether the Service ("namespace/name") is the subject. */
export function isAbout(key: string, { subject: { kind, namespace, name } }: Problem): boolean {
  return kind === "Service" && `${namespace}/${name}` === key;
}
