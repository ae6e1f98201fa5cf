/** Finds the values of a manifest that a tool replaces before the cluster gets them. */

import { listOf } from "../../../lib/wording.ts";
import type { Effect } from "../change/effect.ts";

/** The variables of Flux, envsubst, kustomize, Helm, and Argo CD's plugin for vaults. */
const VARIABLE =
  /(?<!\$)\$\{[^${}]+\}|^\$[A-Z][A-Z\d_]+\b|\$\([\w.-]+\)|\{\{[^{}]+\}\}|<path:[^<>]+>/;

/** A value that isn't known. */
export interface Placeholder {
  /** Such as "spec.addresses.0". */
  readonly path: string;
  readonly text: string;
}

/** Whether SOPS has encrypted the value. */
export function isEncrypted(value: unknown): boolean {
  return typeof value === "string" && value.startsWith("ENC[AES256_GCM,");
}

/** Whether the value is encrypted, or a text with a variable. */
export function isPlaceholder(value: unknown): value is string {
  return typeof value === "string" && (isEncrypted(value) || VARIABLE.test(value));
}

/**
 * The placeholders in a value.
 *
 * @param stored the value in the cluster. A text that is stored as it is only looks like one
 */
export function placeholdersIn(value: unknown, stored?: unknown, path = ""): Placeholder[] {
  if (isPlaceholder(value)) return value === stored ? [] : [{ path, text: value }];
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, each]) => {
    const former: unknown = Reflect.get(Object(stored), key);
    if (isPlaceholder(key) && former === undefined) return { path, text: key };
    return placeholdersIn(each, former, path === "" ? key : `${path}.${key}`);
  });
}

/** The effect that says why an object can't be judged. It repeats no value, which can be secret. */
export function unknownValueEffect(
  subject: Effect["subject"],
  placeholders: readonly Placeholder[],
): Effect {
  const describe = (isSops: boolean, what: string, step: string): [string, string][] => {
    const own = placeholders.filter(({ text }) => isEncrypted(text) === isSops);
    const paths = [...new Set(own.map(({ path }) => path))];
    return paths.length === 0 ? [] : [[`${what} ${listOf(paths)}.`, step]];
  };
  const parts = [
    ...describe(
      false,
      "A variable stands for the value of",
      "Substitute the variables first, for example with 'flux envsubst --strict'.",
    ),
    ...describe(true, "SOPS has encrypted", "Decrypt the file first, with 'sops decrypt'."),
  ];
  return {
    severity: "unknown",
    subject,
    reason: "UnknownValue",
    message: parts.map(([message]) => message).join(" "),
    nextStep: parts.map(([, step]) => step).join(" "),
  };
}
