/** What the user has clicked. The map highlights the selection, and the side panel explains it. */
import { createContext } from "preact";

/** The Service, node, or router that the user has selected. */
export interface Selection {
  readonly kind: "Service" | "Node" | "Router";
  /** "namespace/name" for a Service. */
  readonly name: string;
}

/**
 * The Preact context that gives components the function to select an object. Passing undefined to
 * that function clears the selection.
 */
export const SelectContext = createContext<(selection: Selection | undefined) => void>(
  () => undefined,
);
