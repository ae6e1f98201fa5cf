/**
 * The text, or undefined if it's empty. Kubernetes objects and command lines follow Go, where an
 * empty string means that a value is absent. Call this where such a value enters Herald.
 */
export function nonEmpty(text: string | undefined): string | undefined {
  return text === "" ? undefined : text;
}
