/** Line icons on a grid of 24 by 24. They decorate a text, so screen readers skip them. */
import type { JSX } from "preact";

const CIRCLE = "M12 3a9 9 0 1 0 0 18a9 9 0 0 0 0-18";
const PATHS = {
  herald: "M3 10h3l8-5v14l-8-5H3zM7 15l2 5M17.5 9.5q2 2.5 0 5M20 7q3.5 5 0 10",
  router: `${CIRCLE}M7.5 9.5h9l-2-2M16.5 14.5h-9l2 2`,
  network: "M9 3h6v5H9zM3 16h6v5H3zM15 16h6v5h-6zM12 8v4M6 16v-4h12v4",
  node: "M4 4h16v7H4zM4 13h16v7H4zM8 7.5h.01M8 16.5h.01",
  pod: "M12 3l8 4.5v9L12 21l-8-4.5v-9zM4 7.5l8 4.5 8-4.5M12 12v9",
  plug: "M9 3v5M15 3v5M6 8h12v4a6 6 0 0 1-12 0zM12 18v4",
  search: "M11 4a7 7 0 1 0 0 14a7 7 0 0 0 0-14M16 16l5 5",
  close: "M6 6l12 12M18 6 6 18",
  good: `${CIRCLE}M8 12.5l3 3 5-6`,
  untested: `${CIRCLE}M9.5 9.5a2.5 2.5 0 1 1 3.7 2.2q-1.2.6-1.2 1.8M12 16.5h.01`,
  warning: "M12 4 2.5 20h19zM12 10v4M12 17h.01",
  error: `${CIRCLE}M12 8v5M12 16h.01`,
} as const;

/** The name of one of the page's icons. */
export type IconName = keyof typeof PATHS;

/** Draws an icon as inline SVG. */
export function Icon({ name }: { readonly name: IconName }): JSX.Element {
  return (
    <svg class="icon" viewBox="0 0 24 24" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
