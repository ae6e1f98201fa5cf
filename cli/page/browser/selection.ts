/** What the user has clicked. The map highlights the selection, and the side panel explains it. */
import { createContext } from "preact";

export interface Selection {
  readonly kind: "Service" | "Node" | "Router";
  /** "namespace/name" for a Service. */
  readonly name: string;
}

/** The function that changes the selection. Undefined clears the selection. */
export const SelectContext = createContext<(selection: Selection | undefined) => void>(
  () => undefined,
);
