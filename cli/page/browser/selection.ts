/** What the user has clicked. The map highlights it, and the side panel explains it. */
import { createContext } from "preact";

export interface Selection {
  readonly kind: "Service" | "Node" | "Router";
  /** "namespace/name" for a Service. */
  readonly name: string;
}

/** Selects something, or nothing. */
export const Select = createContext<(selection: Selection | undefined) => void>(() => undefined);
