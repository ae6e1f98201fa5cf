/** What the user has clicked. The map highlights the selection, and the side panel explains it. */
import { createContext } from "preact";
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { Subject } from "../model/search.ts";

/** The Service, node, or router that the user has selected. */
export type Selection = Subject;

/** Selects an object. Undefined clears the selection. */
type Select = (selection: Selection | undefined) => void;

/** The Preact context that gives components the function to select an object. */
export const SelectContext = createContext<Select>(() => undefined);

/**
 * A hook that holds the selection. An open panel is one entry of the browser's history, so Back
 * closes it.
 */
export function useSelection(): [Selection | undefined, Select] {
  const [selection, setSelection] = useState(storedSelection);
  const { select, onPopState } = useMemo(() => {
    /** Set while `history.back` is under way: what the user has selected since. */
    let leaving: { readonly next: Selection | undefined } | undefined;
    const store: Select = (next) => {
      const isOpen = storedSelection() !== undefined;
      if (leaving !== undefined) {
        leaving = { next };
      } else if (next !== undefined) {
        history[isOpen ? "replaceState" : "pushState"](next, "");
      } else if (isOpen) {
        leaving = { next };
        history.back();
      }
    };
    return {
      select(next: Selection | undefined) {
        setSelection(next);
        store(next);
      },
      onPopState() {
        if (leaving === undefined) return setSelection(storedSelection());
        const { next } = leaving;
        leaving = undefined;
        store(next);
      },
    };
  }, []);
  useLayoutEffect(() => {
    addEventListener("popstate", onPopState);
    return () => removeEventListener("popstate", onPopState);
  }, []);
  return [selection, select];
}

function storedSelection(): Selection | undefined {
  return (history.state as Selection | null) ?? undefined;
}
